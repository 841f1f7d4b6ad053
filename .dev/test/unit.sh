# Runs the tests that meson knows: unit tests, simulations and scripts.
# shellcheck shell=bash disable=SC2154 # ./dev and its command set the shared variables

priority=() # words before each test's command

# Adds meson's records to those of the stage.
meson_test() { # build name, meson arguments...
    local wrapper=("${priority[@]}" "${stalls[@]}")
    [[ ${#wrapper[@]} -eq 0 ]] || set -- "$@" --wrapper "$(printf '%q ' "${wrapper[@]}")"
    [[ $store == false ]] || set -- "$@" --no-suite layers
    local -x CRITERION_VERBOSITY_LEVEL=1 PYTHONPATH=$root/.dev/test/site # both list their cases
    local logs=build/$1/meson-logs/${record##*/} code=0
    rm -f "$logs"*
    meson test -C "build/$1" --no-rebuild --logbase "${record##*/}" "${@:2}" || code=$?
    # meson adds the name of a wrapper to that of a log.
    cat "$logs"*.json >>"$record.json" && cat "$logs"*.txt >>"$record.txt" && return "$code"
}

# Tests of real connections. They mostly wait, and fail if they get no processor for seconds.
run_realtime_tests() { # build name
    meson_test "$1" --suite realtime --timeout-multiplier 3 ${filter:+"--test-args=--filter=*$filter*"}
}

# All others, with the processor time that is left. A filter selects the tests of Criterion's
# programs, and other programs by their names.
run_unit_tests() { # build name
    local -x CRITERION_JOBS=1
    local other code=0 options=(--num-processes "$(nproc)" --timeout-multiplier 6)
    local priority=("$root/.dev/with_low_priority.sh")
    if [[ -z $filter ]]; then
        meson_test "$1" "${options[@]}" --no-suite realtime
        return
    fi
    mapfile -t other < <(meson test -C "build/$1" --no-rebuild --list --suite program |
        sed 's/.* //' | grep -F -- "$filter")
    meson_test "$1" "${options[@]}" --no-suite realtime --no-suite program \
        --test-args="--filter=*$filter*" || code=$?
    [[ ${#other[@]} -eq 0 ]] || meson_test "$1" "${options[@]}" "${other[@]}" || code=$?
    return "$code"
}

run_storage_tests() { # build name
    CRITERION_JOBS=1 meson_test "$1" --timeout-multiplier 3 ${filter:+"--test-args=--filter=*$filter*"} \
        "${storage_tests[@]}"
}

# One stage for each build. A build that failed has been counted as a failure already.
test_builds() { # realtime, unit or storage; then build names...
    local name
    for name in "${@:2}"; do
        if has_passed "build_$name"; then stage "$1_$name" "run_$1_tests" "$name"; fi
    done
}
