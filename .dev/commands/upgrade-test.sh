# ./dev upgrade-test: roll a cluster from the last release to this tree and back, under load
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

last_release=48799125
older_release=1651f303 # its clusters upgrade only after a full stop

command_help() {
    cat <<TEXT
./dev upgrade-test [--production] [--only SCENARIO] [--seed N] [--tests PATTERN]
                   [--release COMMIT=BINARY]...

Builds the releases $last_release and $older_release from git, once, into $cache.
All scenarios but the last begin with $last_release.

rolling  Three members of placement, three nodes and a router go from the release to this tree and
         back, in several orders. Reservations and transactions over several ranges run meanwhile,
         some through the released libflotilla, which also keeps leases and holds open.
         No client may see an error, and the data is verified.
         Then the upgrade is finalized. Old routers must be named first, and the old binary must be
         refused as a node, member or router afterwards.
contended
         Servers are killed and upgraded while two hot pairs of keys have transactions open. The
         released libflotilla reads them, and recovers what is left.
continued
         A cluster rolls forward and back with leases and holds open. Each binary
         continues the other's backups and feeds, and restores the backups. The released agent must
         stop at a backup that the promotion of a standby has closed.
pair     A primary finalizes before its standby only by force. The follower then
         waits, and goes on once the standby is finalized.
safeguards
         The release has them turned off. Raw changes of ledgers are refused before and after
         finalizing, and a rollback obeys the stored setting.
own-tests
         The release's own tests of clients and commands run, unchanged, against this tree.
         tests/upgrade/own_tests.py lists the cases that must fail, with their reasons.
engines  With --production: the release's RocksDB and the shipped one open each other's files
         after crashes, also in rare layouts. Snapshots go both ways in a mixed cluster.
cold     New servers refuse to start beside those of $older_release, which go on. After a full stop
         they migrate the cluster, although a node and a member are missing.

Ends with a line "N passed, N failed". Exit code 0 only if none failed.

    --production             upgrade to the build that is shipped (./dev libraries)
    --seed N                 random seed for the last order of restarts
    --tests PATTERN          of own-tests, only the files that match this regular expression
    --release COMMIT=BINARY  use this build of a release: cmd/flotilla in a build directory that has
                             its libflotilla.so too
TEXT
}

# For fill_cache: leaves the programs of $commit where a build directory has them.
compile_release() {
    local targets=(cmd/flotilla)
    [[ $commit != "$last_release" ]] || targets+=(clients/c/libflotilla.so.1.0.0)
    say "Building release $commit; its log is $log"
    {
        git -C "$root" archive "$commit" | tar -x &&
            CC=gcc meson setup build/debug -Djemalloc=false "-Dpkg_config_path=$mended" \
                -Dstatic_grpc=true -Dc_link_args=-fuse-ld=lld &&
            ninja -C build/debug "${targets[@]}" &&
            (cd build/debug && cp --parents "${targets[@]}" "$entry") || return
        [[ $commit != "$last_release" ]] ||
            cp -P build/debug/clients/c/libflotilla.so{,.1} "$entry/clients/c"
    } >"$log" 2>&1
}

released_binary() { # commit
    local commit=$1 entry mended
    git cat-file -e "$commit^{commit}" 2>/dev/null ||
        die "this clone lacks release $commit: git fetch --unshallow, or name a build of it (--help)"
    # Releases refuse to build with a RocksDB that hides failed reads.
    mended=$(mended_rocksdb_path) || return
    # The binary is linked against the system's shared libraries.
    entry=$(cache_entry "release-$commit" "$(pkg-config --modversion rocksdb grpc)$mended")
    fill_cache "$entry" compile_release || return
    echo "$entry/cmd/flotilla"
}

# Adds the last release to the caller's $options, with its library and that one's header.
add_last_release() { # its binary
    local library=${1%/*/*}/clients/c include=build/upgrade-test/$last_release
    [[ -e $library/libflotilla.so ]] || die "upgrade-test: $library has no libflotilla.so; build it"
    mkdir -p "$include"
    git show "$last_release:clients/c/flotilla.h" >"$include/flotilla.h" ||
        die "this clone lacks release $last_release: git fetch --unshallow"
    options+=(--release "$1" --library "$library" --include "$include")
}

command_run() {
    local binary mended only="" options=() targets=(cmd/flotilla)
    local -A binaries=()
    while [[ $# -gt 0 ]]; do
        if [[ $1 == --production ]]; then
            tested_build=production
            shift
            continue
        fi
        [[ $# -ge 2 ]] || die "upgrade-test: '$1' needs a value; see ./dev upgrade-test --help"
        case $1 in
        --release)
            [[ $2 == "$last_release"=* || $2 == "$older_release"=* ]] ||
                die "upgrade-test: --release takes $last_release=BINARY or $older_release=BINARY"
            binaries[${2%%=*}]=$(realpath -e "${2#*=}") || die "upgrade-test: there is no ${2#*=}"
            ;;
        --only)
            only=$2
            options+=("$1" "$2")
            ;;
        --seed | --tests) options+=("$1" "$2") ;;
        *) die "upgrade-test: unexpected argument '$1'; see ./dev upgrade-test --help" ;;
        esac
        shift 2
    done
    need "$packages_build git lld python3 python3-grpcio python3-protobuf protobuf-compiler-grpc"
    need python3-h2
    if [[ $only != cold ]]; then
        binary=${binaries[$last_release]:-$(released_binary "$last_release")} || exit 1
        add_last_release "$binary"
    fi
    if [[ ${only:-cold} == cold ]]; then
        binary=${binaries[$older_release]:-$(released_binary "$older_release")} || exit 1
        options+=(--older-release "$binary")
    fi
    if [[ ${only:-own-tests} == own-tests ]]; then
        need "$packages_test $packages_long_test"
        build_node_client
        targets+=(clients/c/libflotilla.so.1.0.0)
    fi
    if [[ $tested_build == production ]]; then
        build_production "${targets[@]}"
        mended=$(mended_rocksdb_path) || exit
        options+=(--engines "$mended" "$(production_rocksdb_entry)/lib/pkgconfig")
    else
        build_release "${targets[@]}"
    fi
    cluster_test_environment
    exec tests/upgrade/upgrade_test.py "${options[@]}"
}
