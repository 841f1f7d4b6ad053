# ./dev upgrade-test: roll a cluster from the last release to this tree and back, under load
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

last_release=747247ff
first_release=d9f6cc8c

command_help() {
    cat <<TEXT
./dev upgrade-test [--only SCENARIO] [--seed N] [--release BINARY] [--first-release BINARY]

Builds the releases $last_release and $first_release from git, once, into $cache.

rolling  Three members of placement, three nodes and a router go from $last_release to this tree and
         back, in several orders. Reservations and transactions over several ranges run meanwhile,
         some through the released libflotilla; no client may see an error, and the data is verified.
         Then the upgrade is finalized, and the old binary must be refused.
contended
         Servers are killed and upgraded while two hot pairs of keys have transactions open, before
         and after finalizing. The released libflotilla reads them, and recovers what is left.
cold     A rolling upgrade from $first_release must be refused with a clear message, and leave the old binary usable.

Ends with a line "N passed, N failed". Exit code 0 only if none failed.

    --seed N                 random seed for the last order of restarts
    --release BINARY         use this build of $last_release: cmd/flotilla in a build directory that has
                             rpc/library/libflotilla.so too
    --first-release BINARY   use this build of $first_release
TEXT
}

# For fill_cache: leaves the binary and the library of $commit where a build directory has them.
compile_release() {
    local targets=(cmd/flotilla) options=(-Djemalloc=false)
    say "Building release $commit; its log is $log"
    if [[ $commit != "$first_release" ]]; then
        targets+=(rpc/library/libflotilla.so.1.0.0)
        options+=(-Dstatic_grpc=true)
    fi
    {
        git -C "$root" archive "$commit" | tar -x &&
            CC=gcc meson setup build/debug "${options[@]}" -Dc_link_args=-fuse-ld=lld &&
            ninja -C build/debug "${targets[@]}" &&
            (cd build/debug && cp --parents "${targets[@]}" "$entry") || return
        [[ $commit == "$first_release" ]] ||
            cp -P build/debug/rpc/library/libflotilla.so{,.1} "$entry/rpc/library"
    } >"$log" 2>&1
}

released_binary() { # commit
    local commit=$1 entry
    git cat-file -e "$commit^{commit}" 2>/dev/null ||
        die "this clone lacks release $commit: git fetch --unshallow, or name a build of it (--help)"
    # The binary is linked against the system's shared libraries.
    entry=$(cache_entry "release-$commit" "$(pkg-config --modversion rocksdb grpc)")
    fill_cache "$entry" compile_release || return
    echo "$entry/cmd/flotilla"
}

command_run() {
    local release="" first="" library include=build/upgrade-test options=()
    while [[ $# -gt 0 ]]; do
        [[ $# -ge 2 ]] || die "upgrade-test: '$1' needs a value; see ./dev upgrade-test --help"
        case $1 in
        --release) release=$(realpath -e "$2") || die "upgrade-test: there is no $2" ;;
        --first-release) first=$(realpath -e "$2") || die "upgrade-test: there is no $2" ;;
        --only | --seed) options+=("$1" "$2") ;;
        *) die "upgrade-test: unexpected argument '$1'; see ./dev upgrade-test --help" ;;
        esac
        shift 2
    done
    need "$packages_build git lld python3"
    [[ -n $release ]] || release=$(released_binary "$last_release") || exit 1
    [[ -n $first ]] || first=$(released_binary "$first_release") || exit 1
    library=${release%/*/*}/rpc/library
    [[ -e $library/libflotilla.so ]] || die "upgrade-test: $library has no libflotilla.so; build it"
    configure_debug >&2 || die "configuring failed; see above"
    ninja -C build/debug cmd/flotilla >&2 || die "the build failed; see above"
    mkdir -p "$include"
    git show "$last_release:rpc/library/flotilla.h" >"$include/flotilla.h" ||
        die "this clone lacks release $last_release: git fetch --unshallow"
    cluster_test_environment
    exec tests/upgrade/upgrade_test.py \
        --release "$release" --first-release "$first" --library "$library" --include "$include" \
        "${options[@]}"
}
