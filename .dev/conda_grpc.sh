# conda-forge's gRPC and meson: to test the newest gRPC, and for systems whose own are too old.
# shellcheck shell=bash disable=SC2154 # ./dev, common.sh and fill_cache set the shared variables

newest_conda_grpc() {
    micromamba create --dry-run --json -y -p "$cache/grpc-conda-none" -c conda-forge "$1" </dev/null |
        python3 -c 'import json, sys
for package in json.load(sys.stdin).get("actions", {}).get("LINK", []):
    if package["name"] == "libgrpc":
        print(package["version"])' | grep .
}

# conda-forge's own descriptions would also replace Debian's other libraries, and Debian 12's
# pkg-config needs many seconds for each walk through Abseil's.
describe_conda_library() { # pkg-config name, libraries, compiler flags
    cat >"$entry/lib/pkgconfig/$1.pc" <<PC
flotilla_build=of conda-forge
Name: $1
Description: installed from conda-forge by ./dev
$(grep '^Version:' "$entry/conda/lib/pkgconfig/$1.pc")
Libs: -L$entry/conda/lib -Wl,-rpath,$entry/conda/lib $2
Cflags: $3
PC
}

install_conda_grpc() {
    say "Installing gRPC $version from conda-forge, once; the log is $log"
    micromamba create -q -y -p "$entry/conda" -c conda-forge "libgrpc=$version" </dev/null >>"$log" 2>&1 || return
    # The core needs a newer C++ library than Debian's, which RocksDB would otherwise load first.
    describe_conda_library grpc "-lgrpc -lgpr $entry/conda/lib/libstdc++.so.6" "-I$entry/conda/include" &&
        describe_conda_library openssl "-lssl -lcrypto" "-I$entry/conda/include" &&
        describe_conda_library libcrypto -lcrypto "" # so code below rpc/ is not compiled anew
}

# Prints the directory that pkg-config must search for this version.
path_of_conda_grpc() { # version
    local version=$1 entry
    entry=$(cache_entry "grpc-$version-conda" "$(declare -f describe_conda_library install_conda_grpc)")
    fill_cache "$entry" install_conda_grpc && echo "$entry/lib/pkgconfig"
}

# The same for the newest version. DEV_GRPC chooses another, such as 1.71.
conda_grpc_path() {
    local version wanted=libgrpc${DEV_GRPC:+=$DEV_GRPC}
    command -v micromamba >/dev/null || die "conda-forge's gRPC needs micromamba, which Debian lacks; get it from $micromamba_url, and put it on the PATH"
    version=$(newest_conda_grpc "$wanted") ||
        die "conda-forge offers no $wanted, or cannot be reached; 'micromamba search -c conda-forge libgrpc' lists its versions"
    path_of_conda_grpc "$version" || return
    say "Using gRPC $version of conda-forge"
}

# ---- in place of what is too old -----------------------------------------------------------------

micromamba_url=https://github.com/mamba-org/micromamba-releases
substitute_meson=1.12.0

# The core counts its own versions, and gRPC 1.51 has the core 29.
has_recent_grpc() {
    pkg-config --atleast-version=29 grpc 2>/dev/null
}

substitute_grpc_path() {
    path_of_conda_grpc 1.83.1
}

has_recent_meson() {
    [[ $(meson --version 2>/dev/null) == [1-9]* ]]
}

# Only meson goes into bin/, so that the Python beside it does not replace the system's.
install_conda_meson() {
    say "Installing meson $substitute_meson from conda-forge, once; the log is $log"
    micromamba create -q -y -p "$entry/conda" -c conda-forge "meson=$substitute_meson" </dev/null >>"$log" 2>&1 &&
        mkdir "$entry/bin" && ln -s ../conda/bin/meson "$entry/bin/"
}

use_recent_meson() {
    local entry=$cache/meson-$substitute_meson-conda
    if has_recent_meson; then return; fi
    fill_cache "$entry" install_conda_meson || exit
    PATH=$entry/bin:$PATH
}

# ---- builds over the newest gRPC -----------------------------------------------------------------

# As build/release.
configure_conda() {
    local grpc rocksdb
    grpc=$(conda_grpc_path) && rocksdb=$(mended_rocksdb_path) || exit
    use_compiler_cache
    configure conda gcc "${release_options[@]}" "-Dpkg_config_path=$grpc,$rocksdb"
}

# As build/production, so that a benchmark compares the cores alone.
configure_conda_production() {
    local grpc libraries
    grpc=$(conda_grpc_path) && libraries=$(production_path) || exit
    # GNU ld would check the core against Debian's C++ library, although conda-forge's is loaded.
    configure conda-production gcc "${lto_options[@]}" -Dtests=disabled \
        "-Dpkg_config_path=$grpc,$libraries" -Dc_link_args=-Wl,--allow-shlib-undefined
}
