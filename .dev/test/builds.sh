# The builds of ./dev test, and the options of their sanitizers.
# shellcheck shell=bash disable=SC2154 # ./dev and its command set the shared variables

# Errors a sanitizer finds end the process at once, with an exit code that no test expects.
sanitizer_environment() {
    export ASAN_OPTIONS="detect_leaks=1:detect_stack_use_after_return=1:exitcode=99"
    # Memory that a process touches for the first time is most of what a short test costs.
    ASAN_OPTIONS+=":max_uar_stack_size_log=16:quarantine_size_mb=32"
    export UBSAN_OPTIONS="halt_on_error=1:print_stacktrace=1:exitcode=99"
    # Some tests fork although the engine has threads; the children only open it again.
    export TSAN_OPTIONS="halt_on_error=1:second_deadlock_stack=1:die_after_fork=0:exitcode=99"
    TSAN_OPTIONS+=":suppressions='$PWD/tests/tsan.supp'"
    # What an uninstrumented library copies or allocates is no evidence: gRPC hands memory over
    # with atomics that the sanitizer does not see.
    TSAN_OPTIONS+=":ignore_noninstrumented_modules=1"
}

# Tables of lines are enough for a report. A finding ends the process anyway, and a compiler that
# knows it makes less code.
sanitizer_options=("-Dc_args=-g1 -fno-sanitize-recover=all" -Dc_link_args=-fuse-ld=lld -Doptimization=1
    -Db_lundef=false -Djemalloc=false)

build_with_gcc() {
    configure_release 2>&3 && ninja -C build/release | show_progress release
}

storage_tests=(storage storage_damage storage_late_flush storage_manifest)

# Only what the tests of storage and of clusters run: each link with gRPC takes minutes.
build_for_production() {
    local targets=("${storage_tests[@]/#/tests/storage/test_}")
    [[ $quick == true ]] || targets+=("${cluster_programs[@]}")
    configure_production enabled 2>&3 && ninja -C build/production "${targets[@]}" | show_progress production
}

build_with_sanitizer() { # build name, sanitizers, ninja's targets...
    configure "$1" clang "${sanitizer_options[@]}" "-Db_sanitize=$2" &&
        nice -n 5 ninja -C "build/$1" -j "$(nproc)" "${@:3}" | show_progress "$1"
}

# The first builds everything, so that clang's warnings are heard on every file.
build_with_sanitizers() {
    stage build_asan build_with_sanitizer asan address,undefined all
    stage build_tsan build_with_sanitizer tsan thread meson-test-prereq cmd/flotilla
}
