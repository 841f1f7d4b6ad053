# ./dev package: build the archive and the Debian packages, and optionally test them in clean roots
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

# shellcheck source=.dev/bare_roots.sh
source .dev/bare_roots.sh

command_help() {
    cat <<'TEXT'
./dev package [--test [--by-hand]]
./dev package --archive [--test [--by-hand]]

Builds flotilla, libflotilla1, libflotilla-dev and flotilla-bench into build/package/, from a copy
of the tree, and runs lintian. Beside them it puts an archive of the same program, for any Linux
with glibc 2.34 or later. The program is linked with the libraries for production, which the first
run compiles (./dev libraries). Needs Debian 12. Ends with one line of JSON; exit code 0 only if
lintian finds no error and the tests, if asked for, pass. docs/deploy.md tells how to install.

    --archive   builds only the archive, from build/production/, without debhelper and lintian
    --test      as root: installs, starts, upgrades, removes and purges the packages in a clean
                Debian 12, which stays in build/package-root/. Runs the archive in a bare Debian 12
                and 13, and with micromamba on glibc 2.34. Follows the steps of `flotilla setup` in
                containers that boot systemd, and reboots them. These systems stay in
                ~/.cache/flotilla/. Debian comes from this machine's apt sources. Checks the bills
                of materials against the binaries.
    --by-hand   boots no container: starts the packages' command lines without systemd, and leaves
                out the steps of `flotilla setup`. Use it where systemd-nspawn cannot run.
TEXT
}

# debhelper writes into the tree that it builds. The copy keeps the files' times and the objects of
# the last build, so that only what has changed is compiled.
copy_tree() { # to
    mkdir -p "$1"
    find "$1" -mindepth 1 -maxdepth 1 ! -name build -exec rm -rf {} +
    tar -c --exclude='./build*' --exclude=./.git --exclude=./.cache --exclude=./demo-data \
        --exclude=__pycache__ . | tar -x -C "$1"
}

# The date is that of the commit; all files of the packages get it.
stamp_tree() { # directory, version
    local maintainer date
    maintainer=$(sed -n 's/^Maintainer: //p' debian/control)
    if [[ -e .git ]]; then
        date=$(git log -1 --format=%cD)
    else
        date=$(date -R -u -r meson.build)
    fi
    echo "v$2" >"$1/.version"
    printf 'flotilla (%s) bookworm; urgency=medium\n\n  * See CHANGELOG.md.\n\n -- %s  %s\n' \
        "$2" "$maintainer" "$date" >"$1/debian/changelog"
}

build_packages() { # version
    local tree=build/package/tree
    local -x DEV_LIBRARY_PATH DEV_ROCKSDB
    DEV_ROCKSDB=$(production_rocksdb_entry)
    DEV_LIBRARY_PATH=$(production_path) || exit
    # meson keeps the options of a directory that it has configured.
    grep -qsF "$DEV_LIBRARY_PATH" $tree/build/meson-private/cmd_line.txt || rm -rf $tree/build
    copy_tree $tree
    stamp_tree $tree "$1"
    rm -f build/package/*.{deb,changes,buildinfo}
    (cd $tree && dpkg-buildpackage --build=binary --no-sign --no-pre-clean) >&2 ||
        die "the build of the packages failed; see above"
}

build_archive() { # build directory
    say "Packing the archive"
    rm -f build/package/*.tar.gz{,.sha256}
    /usr/bin/python3 -B .dev/archive.py "$1" "$(production_rocksdb_entry)" build/package ||
        die "packing the archive failed; see above"
}

test_bills() { # archives and packages...
    tests/package/check_bom.py "$@" >&2 || die "a bill of materials is wrong; see above"
}

test_archive() { # archive
    local glibc=()
    bare_debian bookworm
    bare_debian trixie
    if command -v micromamba >/dev/null; then
        oldest_glibc
        glibc=("$cache/bare-glibc-2.34/root")
    else
        say "The archive is not tried with glibc 2.34: that needs micromamba"
    fi
    tests/package/bare_roots.py "$1" "$cache"/bare-{bookworm,trixie}/root "${glibc[@]}" >&2 ||
        die "the test of the archive failed; see above"
}

test_under_systemd() { # archive
    bootable_debian
    say "Following the steps of flotilla setup under systemd"
    tests/package/under_systemd.py "$1" "$cache/bare-systemd-bookworm/root" >&2 ||
        die "the test under systemd failed; see above. Where no container can boot, add --by-hand"
}

command_run() {
    local version archive alone="" test="" tested=null
    [[ $* =~ ^(--test( --by-hand)?|--archive( --test( --by-hand)?)?|--test\ --archive)?$ ]] ||
        die "package: unexpected arguments '$*'; see ./dev package --help"
    [[ $* != *--archive* ]] || alone=yes
    [[ $* != *--test* ]] || test=yes
    [[ -z $test || $(id -u) -eq 0 ]] || die "package: a clean root needs root; run sudo ./dev package $*"
    version=$(program/version.sh .)
    if [[ -n $alone ]]; then
        need "$packages_build $packages_archive ${test:+$packages_package_test}"
        build_production cmd/flotilla
        archive=$(build_archive build/production) || exit
    else
        need "$packages_build $packages_package $packages_archive ${test:+$packages_package_test}"
        build_packages "$version"
        archive=$(build_archive build/package/tree/build) || exit
        say "lintian"
        lintian --fail-on error build/package/*.changes >&2 ||
            die "lintian found errors; lintian-explain-tags TAG says how to fix each"
        [[ -z $test ]] || tests/package/clean_root.sh build/package build/package-root "${@:2}" >&2 ||
            die "the test of the packages failed; see above. Its root stays in build/package-root/run"
    fi
    if [[ -n $test ]]; then
        test_archive "$archive"
        if [[ $* == *--by-hand* ]]; then
            say "The steps of flotilla setup are not tried: that needs systemd"
        else
            test_under_systemd "$archive"
        fi
        test_bills "$archive"
        [[ -n $alone ]] || test_bills build/package/{flotilla,libflotilla1}_*.deb
        tested=true
    fi
    echo "{\"version\":\"$version\",\"directory\":\"build/package\",\"archive\":\"$archive\",\"tested\":$tested}"
}
