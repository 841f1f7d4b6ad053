# ./dev arm64: compile for arm64, and run a short demo and the unit tests under qemu
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev arm64                      build, run the demo, then the unit tests
./dev arm64 build [TARGETS]      only build, in build/arm64
./dev arm64 test [PROGRAMS]      the unit tests, or some programs of them: base txn ...
./dev arm64 demo [OPTIONS]       the demo; by default 10 seconds with a kill
./dev arm64 run COMMAND...       any command, during which programs for arm64 can be started

Compiles with Debian's cross compiler over Debian's libraries for arm64, which are unpacked into
the cache, as is qemu. The build is only for tests: on an arm64 machine, use the other commands.
qemu keeps this machine's order of memory accesses, so it shows no fault that needs a weaker one.

Tests and the demo start programs themselves, so the kernel must hand those to qemu. Unless it does
already, that is arranged in a user namespace, which needs Linux 6.7 and changes nothing outside.

All unit tests take about 25 minutes on two cores.

    ./dev arm64 run build/arm64/tests/base/test_base --filter 'base_codec/*'
TEXT
}

# shellcheck source=.dev/sysroot.sh
source .dev/sysroot.sh

# The ELF header of a program for arm64, and the bits of it that count.
arm64_magic='\x7fELF\x02\x01\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\xb7\x00'
arm64_mask='\xff\xff\xff\xff\xff\xff\xff\x00\xff\xff\xff\xff\xff\xff\xff\xff\xfe\xff\xff\xff'

starts_arm64_programs() {
    "$QEMU_LD_PREFIX/lib/ld-linux-aarch64.so.1" --version &>/dev/null
}

# Runs this command again where the kernel hands programs for arm64 to qemu.
restart_with_qemu() { # the command's arguments...
    local qemu rule namespace=(unshare --user --map-root-user --mount)
    # shellcheck disable=SC2016 # for the inner shell
    local register='mount -t binfmt_misc none /proc/sys/fs/binfmt_misc &&
        printf %s "$0" >/proc/sys/fs/binfmt_misc/register && exec "$@"'
    qemu=$(qemu_for_arm64) || exit
    rule=":arm64:M::$arm64_magic:$arm64_mask:$qemu:P"
    [[ -z ${DEV_UNDER_QEMU:-} ]] || die "qemu-aarch64 cannot start $QEMU_LD_PREFIX/lib/ld-linux-aarch64.so.1"
    "${namespace[@]}" sh -c "$register" "$rule" true ||
        die "no user namespace with a binfmt_misc of its own can be had here (Linux 6.7 has them); install qemu-user-binfmt, which serves the whole machine"
    DEV_UNDER_QEMU=1 exec "${namespace[@]}" sh -c "$register" "$rule" ./dev arm64 "$@"
}

build_arm64() { # targets...
    use_compiler_cache
    configure arm64 gcc "--cross-file=$arm64/sysroot.ini" --cross-file=.dev/arm64.ini -Dpkg_config_path= \
        -Doptimization=2 -Ddebug=false -Dc_link_args=-fuse-ld=gold >&2 || die "configuring failed; see above"
    ninja -C build/arm64 "$@" >&2 || die "the build failed; see above"
}

# The tests that are programs for arm64. Scripts would only try this machine's tools.
compiled_tests() {
    meson introspect --tests build/arm64 | python3 -c 'import json, sys
print(*(test["name"] for test in json.load(sys.stdin) if "/build/arm64/" in test["cmd"][0]))'
}

test_arm64() { # meson's names of tests, and its options...
    build_arm64
    # shellcheck disable=SC2046 # the names are words
    [[ $# -gt 0 ]] || set -- $(compiled_tests)
    # Many tests mostly wait.
    CRITERION_JOBS=1 MESON_TESTTHREADS=$(($(nproc) + 1)) \
        meson test -C build/arm64 --no-rebuild --timeout-multiplier 20 "$@"
}

demo_arm64() { # the demo's options...
    [[ $# -gt 0 ]] || set -- --seconds 10 --kill-leader
    build_arm64 cmd/flotilla
    build/arm64/cmd/flotilla demo "$@"
}

command_run() {
    local arm64
    [[ ${1:-build} =~ ^(build|test|demo)$ || ($1 == run && $# -gt 1) ]] ||
        die "unknown arguments '$*'; see ./dev arm64 --help"
    [[ $(uname -m) != aarch64 ]] || die "this machine is arm64 itself: use ./dev test and ./dev demo"
    command -v apt-get >/dev/null || die "the libraries for arm64 come from Debian's packages, and need its apt"
    need "$packages_build $packages_arm64"
    arm64=$(arm64_entry) || exit
    export QEMU_LD_PREFIX=$arm64/sysroot
    export G_SLICE=always-malloc # or qemu 7.2, where that is registered, may hang after a fork
    export QEMU_CPU=neoverse-n1 # the default has vector instructions, which libc uses and qemu is slow at
    starts_arm64_programs || restart_with_qemu "$@"
    case ${1:-} in
    "") demo_arm64 && test_arm64 ;;
    run) exec "${@:2}" ;;
    *) "$1_arm64" "${@:2}" ;;
    esac
}
