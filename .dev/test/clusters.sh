# Chooses and runs the tests of real processes.
# shellcheck shell=bash disable=SC2154 # ./dev and its command set the shared variables

# What --ci runs once more, as patterns of tests/cluster/PATTERN_test.py.
also_with_tls=('*/'{admin,bindings,catch_up,drain,export,outage,relay,transactions,watch})
also_with_asan=('backup/*' 'etcd/*' 'leases/*' clients/library)
also_with_tsan=(clients/threads)

is_left_to_ci() { # file
    [[ -z $filter ]] && grep -q '^# Only in CI: ' "$1"
}

variants() { # variant, patterns...
    local pattern
    for pattern in "${@:2}"; do
        compgen -G "tests/cluster/${pattern}_test.py" | sed "s/\$/@$1/" ||
            die "no test is named tests/cluster/${pattern}_test.py"
    done
}

# Sets $usual_tests, and for --ci $long_tests and $sanitized_tests.
list_cluster_tests() {
    local file again
    usual_tests=() long_tests=() sanitized_tests=()
    for file in tests/models/*_test.sh tests/cluster/*/*_test.py; do
        [[ -x $file ]] || die "$file is not executable; run chmod +x on it"
        [[ $file == *"$filter"* ]] || continue
        if is_left_to_ci "$file"; then long_tests+=("$file"); else usual_tests+=("$file"); fi
    done
    again=$(variants tls "${also_with_tls[@]}" && variants asan "${also_with_asan[@]}" &&
        variants tsan "${also_with_tsan[@]}")
    for file in $again; do
        [[ $file == *"$filter"* ]] || continue
        if [[ $file == *@tls ]]; then long_tests+=("$file"); else sanitized_tests+=("$file"); fi
    done
}

run_cluster_tests() { # tests...
    local jobs=$(($(nproc) < 8 ? 2 * $(nproc) : 16)) # they mostly wait
    [[ $serial == false ]] || jobs=1
    cluster_test_environment
    FLOTILLA_TEST_SECURE=$clusters_secure .dev/side_by_side.py --jobs "$jobs" \
        --logs build/logs/cluster --times "$cache/test-times.json" "$@" >"$record.tsv" 2>&3 &&
        ! grep -qvE '^(0|77)\s' "$record.tsv"
}
