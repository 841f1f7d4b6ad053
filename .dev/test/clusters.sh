# Chooses and runs the tests of real processes.
# shellcheck shell=bash disable=SC2154 # ./dev and its command set the shared variables

cluster_logs=build/logs/cluster

# What --ci runs once more, or on other programs, as patterns of tests/cluster/PATTERN_test.py.
also_with_tls=('*/'{admin,bindings,catch_up,drain,export,outage,relay,transactions,watch})
also_with_asan=(clients/library)
only_with_asan=('backup/*' 'etcd/*' 'leases/*')
also_with_tsan=(clients/threads)

# What `./dev test store` leaves out: the layers' own folders, and their tests among the others.
of_layers='^tests/cluster/(backup|etcd|ledger)/|(console|ledger|standby|cards|accounts)[a-z_]*_test'

is_chosen() { # file, perhaps with a variant
    [[ $1 == *"$filter"* ]] && [[ $store == false || ! $1 =~ $of_layers ]]
}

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
    local file again moved=""
    usual_tests=() long_tests=() sanitized_tests=()
    [[ $ci == false || $tested_build != release || -n $filter ]] || moved=$(variants asan "${only_with_asan[@]}")
    for file in tests/models/*_test.sh tests/cluster/*/*_test.py; do
        [[ -x $file ]] || die "$file is not executable; run chmod +x on it"
        if ! is_chosen "$file" || [[ $moved == *"$file"@* ]]; then continue; fi
        if is_left_to_ci "$file"; then long_tests+=("$file"); else usual_tests+=("$file"); fi
    done
    [[ $ci == true ]] || return 0
    again=$(variants tls "${also_with_tls[@]}" && variants asan "${also_with_asan[@]}" "${only_with_asan[@]}" &&
        variants tsan "${also_with_tsan[@]}")
    for file in $again; do
        is_chosen "$file" || continue
        if [[ $file == *@tls ]]; then long_tests+=("$file"); else sanitized_tests+=("$file"); fi
    done
}

# The packages for what prepare_cluster_tests will ask for. With apt, it unpacks the servers instead.
packages_of_cluster_tests() { # tests...
    local servers=etcd-server
    [[ $# -gt 0 ]] || return 0
    if grep -q '^# Only in CI: ' "${@%@*}"; then
        echo "$packages_long_test"
        servers+=" promtool"
    fi
    command -v npm >/dev/null || echo npm
    command -v apt-get >/dev/null || echo "$servers"
}

# Installs and builds what these tests need. Only those that are left to CI need the large packages.
prepare_cluster_tests() { # tests...
    [[ $# -gt 0 ]] || return 0
    if grep -q '^# Only in CI: ' "${@%@*}"; then
        need "$packages_long_test"
        need_program_of "promtool prometheus" promtool
        want_from_conda_forge minio minio minio-server
    fi
    need_program_of etcd-server etcd
    build_node_client
    # Tests build their own Go programs, but none should spend its time on compiling grpc-go.
    .dev/go.sh build example.org/flotilla || die "the Go client does not build; see above"
    [[ $* != *go_client_test* ]] || .dev/go.sh build -race example.org/flotilla net/http/httptest testing ||
        die "the Go client does not build with the race detector; see above"
}

# A run starts thousands of short processes. None should compile the same modules again, clear huge
# pages that it never fills, or parse the certificates of authorities that no test uses.
make_starts_cheap() {
    [[ $tested_build == production ]] || export MALLOC_CONF=thp:default
    unset NODE_EXTRA_CA_CERTS
    /usr/bin/python3 -m compileall -q \
        "$root"/{bench/harness,tests/cluster/support,clients/python/flotilla,.dev/test/site}
}

run_cluster_tests() { # tests...
    local jobs=$(($(nproc) < 8 ? 2 * $(nproc) : 16)) timeout_s=600 # they mostly wait
    # Sanitized servers need four times the processor time, and miss their own deadlines without it.
    [[ $* != *@[at]san* ]] || jobs=$((jobs * 3 / 4)) timeout_s=1200
    [[ $serial == false ]] || jobs=1
    cluster_test_environment
    make_starts_cheap || return
    FLOTILLA_TEST_SECURE=$clusters_secure .dev/side_by_side.py --jobs "$jobs" "${stalls[@]/#/--wrapper=}" \
        --timeout-s "$timeout_s" --logs "$cluster_logs" --times "$cache/test-times.json" \
        "$@" >"$record.tsv" 2>&3 &&
        ! grep -qvE '^(0|77)\s' "$record.tsv"
}
