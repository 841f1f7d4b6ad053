# ./dev package: build the Debian packages, and optionally test them in a clean root
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev package [--test [--by-hand]]

Builds flotilla, libflotilla1, libflotilla-dev and flotilla-bench into build/package/, from a copy
of the tree, and runs lintian. The program is linked with the libraries for production, which the
first run compiles (./dev libraries). Ends with one line of JSON; exit code 0 only if lintian finds
no error and the test, if asked for, passes. debian/README.md tells how to use them.

    --test      as root: installs, starts, upgrades, removes and purges them in a clean Debian 12.
                It comes from this machine's apt sources, and stays in build/package-root/.
    --by-hand   starts the units' command lines without systemd, also where systemd-nspawn can run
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
    local -x DEV_LIBRARY_PATH
    DEV_LIBRARY_PATH=$(production_path) || exit
    # meson keeps the options of a directory that it has configured.
    grep -qsF "$DEV_LIBRARY_PATH" $tree/build/meson-private/cmd_line.txt || rm -rf $tree/build
    copy_tree $tree
    stamp_tree $tree "$1"
    rm -f build/package/*.{deb,changes,buildinfo}
    (cd $tree && dpkg-buildpackage --build=binary --no-sign --no-pre-clean) >&2 ||
        die "the build of the packages failed; see above"
}

command_run() {
    local version tested=null
    [[ $* =~ ^(--test( --by-hand)?)?$ ]] || die "package: unexpected arguments '$*'; see ./dev package --help"
    [[ $# -eq 0 || $(id -u) -eq 0 ]] || die "package: a clean root needs root; run sudo ./dev package $*"
    need "$packages_build $packages_package ${1:+$packages_package_test}"
    version=$(cmd/version.sh .)
    build_packages "$version"
    say "lintian"
    lintian --fail-on error build/package/*.changes >&2 ||
        die "lintian found errors; lintian-explain-tags TAG says how to fix each"
    if [[ $# -gt 0 ]]; then
        tests/package/clean_root.sh build/package build/package-root "${@:2}" >&2 ||
            die "the test of the packages failed; see above. Its root stays in build/package-root/run"
        tested=true
    fi
    echo "{\"version\":\"$version\",\"directory\":\"build/package\",\"tested\":$tested}"
}
