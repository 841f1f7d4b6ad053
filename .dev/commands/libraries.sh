# ./dev libraries: build RocksDB and gRPC for production, as the packages use them
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev libraries [--build | --path | --remove]

Builds Debian 13's RocksDB and the system's gRPC (with Abseil) for production from Debian's source
packages: without the assertions of its binary packages. That takes about 20 minutes on two
processors, once for each version and set of flags; ./dev package, ./dev test --production and
./dev bench compare do it automatically. The result stays in ~/.cache/flotilla, or under
$XDG_CACHE_HOME. The demo and other tests use Debian's binaries, with parts of RocksDB patched.
Where the system's RocksDB cannot be patched, they too use the one for production, which alone takes
about 15 minutes. `flotilla version` says which are in use. DEV_ROCKSDB_SOURCE names a copy of
RocksDB's archive, for a machine that cannot download it.

    --build     also build the program and the C library with them, in build/production/
    --path      only prepare the demo's libraries, and print the value of meson's -Dpkg_config_path
    --remove    remove all compiled libraries from the cache
TEXT
}

command_run() {
    local start=$EPOCHREALTIME
    case $* in
    "") production_path >/dev/null ;;
    --build) build_production ;;
    --path)
        need "$packages_build"
        libraries_path
        return
        ;;
    --remove)
        rm -rf "$cache"/{rocksdb,grpc,meson}-*
        echo '{"libraries":"of the system"}'
        return
        ;;
    *) die "libraries: unexpected argument '$*'; see ./dev libraries --help" ;;
    esac
    echo "{\"libraries\":\"for production\",\"seconds\":$(seconds_since "$start")}"
}
