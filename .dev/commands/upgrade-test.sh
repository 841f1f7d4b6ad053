# ./dev upgrade-test: roll a cluster from each release to this tree and back, under load
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

first_release=d9f6cc8c
releases=(48799125 1651f303 301efeee 72be4605 3931f12e 019a49df 747247ff "$first_release")

command_help() {
    cat <<TEXT
./dev upgrade-test [--production] [--from COMMIT] [--only SCENARIO] [--seed N]
                   [--tests PATTERN] [--release COMMIT=BINARY]...

Builds the releases ${releases[*]} from git, once, into $cache.
The first two scenarios run from each of them but $first_release.

rolling  Three members of placement, three nodes and a router go from the release to this tree and
         back, in several orders. Reservations and transactions over several ranges run meanwhile,
         some through the released libflotilla, which also keeps leases and holds open if it has
         them. No client may see an error, and the data is verified.
         Then the upgrade is finalized. If that raises the cluster version, old routers must be
         named first, and the old binary refused afterwards; otherwise it must still work.
contended
         Servers are killed and upgraded while two hot pairs of keys have transactions open, before
         and after finalizing. The released libflotilla reads them, and recovers what is left.
continued
         From 019a49df on: a cluster rolls forward and back with leases and holds open. Each binary
         continues the other's backups and feeds, and restores the backups. The released agent must
         stop at a backup that the promotion of a standby has closed.
pair     From ${releases[0]}: a primary finalizes before its standby only by force. The follower then
         waits, and goes on once the standby is finalized.
safeguards
         From 48799125, which has them turned off: raw changes of ledgers are refused before and
         after finalizing, and a rollback obeys the stored setting.
own-tests
         From ${releases[0]}: its own tests of clients and commands run, unchanged, against this
         tree. tests/upgrade/own_tests.py lists the cases that must fail, with their reasons.
engines  From 3931f12e on, with --production: its RocksDB and the shipped one open each other's files
         after crashes, also in rare layouts. Snapshots go both ways in a mixed cluster.
spread   From 019a49df: its router and commands use a cluster with the setting spread-leases. The
         keys of users stay within their reach, and for other rows they are told to upgrade.
bounds   From 72be4605: a range begins in the head of a journal. The replicas must agree in a mixed
         cluster, and after finalizing.
backups  From 747247ff: backups, feeds and restores are refused until the upgrade is finalized.
cold     A rolling upgrade from $first_release must be refused with a clear message, and leave the old binary usable.

Ends with a line "N passed, N failed". Exit code 0 only if none failed.

    --production             upgrade to the build that is shipped (./dev libraries)
    --from COMMIT            only this release
    --seed N                 random seed for the last order of restarts
    --tests PATTERN          of own-tests, only the files that match this regular expression
    --release COMMIT=BINARY  use this build of a release: cmd/flotilla in a build directory that has
                             its libflotilla.so too
TEXT
}

library_folder() { # commit
    if [[ $1 == 747247ff ]]; then echo rpc/library; else echo clients/c; fi
}

# For fill_cache: leaves the binary and the library of $commit where a build directory has them.
compile_release() {
    local targets=(cmd/flotilla) options=(-Djemalloc=false "-Dpkg_config_path=$mended") folder
    folder=$(library_folder "$commit")
    say "Building release $commit; its log is $log"
    if [[ $commit != "$first_release" ]]; then
        targets+=("$folder/libflotilla.so.1.0.0")
        options+=(-Dstatic_grpc=true)
    fi
    {
        git -C "$root" archive "$commit" | tar -x &&
            CC=gcc meson setup build/debug "${options[@]}" -Dc_link_args=-fuse-ld=lld &&
            ninja -C build/debug "${targets[@]}" &&
            (cd build/debug && cp --parents "${targets[@]}" "$entry") || return
        [[ $commit == "$first_release" ]] ||
            cp -P "build/debug/$folder"/libflotilla.so{,.1} "$entry/$folder"
    } >"$log" 2>&1
}

released_binary() { # commit
    local commit=$1 entry mended=""
    git cat-file -e "$commit^{commit}" 2>/dev/null ||
        die "this clone lacks release $commit: git fetch --unshallow, or name a build of it (--help)"
    # Later releases refuse to build with a RocksDB that hides failed reads.
    if [[ $commit != "$first_release" && $commit != 747247ff ]]; then
        mended=$(mended_rocksdb_path) || return
    fi
    # The binary is linked against the system's shared libraries.
    entry=$(cache_entry "release-$commit" "$(pkg-config --modversion rocksdb grpc)$mended")
    fill_cache "$entry" compile_release || return
    echo "$entry/cmd/flotilla"
}

need_release() { # commit
    [[ " ${releases[*]} " == *" $1 "* ]] ||
        die "upgrade-test: '$1' is not a release; choose one of ${releases[*]}"
}

# Adds the release to the caller's $options.
add_release() { # commit, its binary or ""
    local commit=$1 binary=$2 folder library include=build/upgrade-test/$1
    [[ -n $binary ]] || binary=$(released_binary "$commit") || exit 1
    if [[ $commit == "$first_release" ]]; then
        options+=(--first-release "$binary")
        return
    fi
    folder=$(library_folder "$commit")
    library=${binary%/*/*}/$folder
    [[ -e $library/libflotilla.so ]] || die "upgrade-test: $library has no libflotilla.so; build it"
    mkdir -p "$include"
    git show "$commit:$folder/flotilla.h" >"$include/flotilla.h" ||
        die "this clone lacks release $commit: git fetch --unshallow"
    options+=(--release "$commit" "$binary" "$library" "$include")
}

command_run() {
    local commit mended only="" chosen=("${releases[@]}") options=() targets=(cmd/flotilla)
    local -A binaries=()
    while [[ $# -gt 0 ]]; do
        if [[ $1 == --production ]]; then
            tested_build=production
            shift
            continue
        fi
        [[ $# -ge 2 ]] || die "upgrade-test: '$1' needs a value; see ./dev upgrade-test --help"
        case $1 in
        --from)
            need_release "$2"
            chosen=("$2")
            ;;
        --release)
            [[ $2 == *=* ]] || die "upgrade-test: --release takes COMMIT=BINARY"
            need_release "${2%%=*}"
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
    for commit in "${chosen[@]}"; do
        add_release "$commit" "${binaries[$commit]:-}"
    done
    if [[ ${chosen[0]} == "${releases[0]}" && ${only:-own-tests} == own-tests ]]; then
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
