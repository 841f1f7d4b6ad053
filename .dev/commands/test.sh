# ./dev test: build everything and run the tests
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

source .dev/test/stages.sh
source .dev/test/builds.sh
source .dev/test/unit.sh
source .dev/test/clusters.sh

quick=false serial=false sanitizers=false ci=false filter="" clusters_secure=${FLOTILLA_TEST_SECURE:-0}

# ---- the schedule: tests that wait run beside work that computes ---------------------------------

usual_clusters() { stage clusters run_cluster_tests "${usual_tests[@]}"; }
long_clusters() { stage clusters_long run_cluster_tests "${long_tests[@]}"; }
realtime_with_gcc() { test_builds realtime debug; }
realtime_with_sanitizers() { test_builds realtime asan tsan; }
unit_with_gcc() { test_builds unit debug; }
unit_with_sanitizers() { test_builds unit asan tsan; }
all_with_gcc() { together realtime_with_gcc unit_with_gcc; }
all_with_sanitizers() { together realtime_with_sanitizers unit_with_sanitizers; }

sanitized_clusters() { stage clusters_sanitized run_cluster_tests "${sanitized_tests[@]}"; }

long_simulation() {
    [[ simulated_clusters == *"$filter"* ]] || return 0
    stage simulation_long nice build/debug/tests/sim/flotilla_sim --scenario all --seconds 6 --seeds 200
}

linters() {
    [[ linters == *"$filter"* ]] || return 0
    stage linters nice .dev/lint_new.py build/debug --changed
}

run_stages() {
    stage build_debug build_with_gcc
    has_passed build_debug || return 0
    if [[ $quick == true ]]; then
        all_with_gcc
    else
        together usual_clusters all_with_gcc
    fi
    if [[ $ci == true ]]; then
        together long_clusters build_with_sanitizers
        together sanitized_clusters linters
        all_with_sanitizers
        long_simulation
    elif [[ $sanitizers == true ]]; then
        build_with_sanitizers
        all_with_sanitizers
    else
        say "./dev test --ci adds the long tests, the sanitizers and the linters"
    fi
}

run_production_stages() {
    stage build_production build_for_production
    test_builds storage production
    [[ $quick == false ]] && has_passed build_production || return 0
    usual_clusters
    [[ $ci == false ]] || long_clusters
}

# ---- the command ---------------------------------------------------------------------------------

read_options() {
    while [[ $# -gt 0 ]]; do
        case $1 in
        --quick) quick=true ;;
        --serial) serial=true ;;
        --sanitizers) sanitizers=true ;;
        --ci) ci=true ;;
        --production) tested_build=production ;;
        --secure) clusters_secure=1 ;;
        --filter)
            [[ $# -ge 2 ]] || die "test: --filter needs a text"
            filter=$2
            shift
            ;;
        --filter=*) filter=${1#*=} ;;
        *) die "test: unknown option '$1'; see ./dev test --help" ;;
        esac
        shift
    done
    [[ $tested_build == debug || $sanitizers == false ]] ||
        die "test: the production build has no sanitizers; choose --production or --sanitizers"
}

run_tests() {
    local start=$EPOCHREALTIME strict=()
    [[ $ci == false ]] || strict=(--allowed-skips .dev/test/allowed_skips.txt)
    export PYTHONDONTWRITEBYTECODE=1
    rm -rf "$stages"
    mkdir -p "$stages"
    list_cluster_tests
    sanitizer_environment
    if [[ $tested_build == debug ]]; then interruptibly run_stages; else interruptibly run_production_stages; fi
    .dev/summary.py "$stages" --wall-s "$(seconds_since "$start")" "${strict[@]}"
}

command_help() {
    cat <<'TEXT'
./dev test [--quick] [--serial] [--sanitizers] [--ci] [--production] [--secure] [--filter TEXT]

Builds with gcc, and runs the unit tests, the simulations and the tests of real clusters side by
side. Ends with the time of each stage, the cases that were skipped or failed, a line of JSON and a
line of text.

    --quick          no tests of real clusters
    --serial         one stage and one cluster test at a time: for a busy machine
    --sanitizers     then the unit tests again, under clang's address and undefined-behaviour
                     sanitizers, and those with threads under its thread sanitizer
    --ci             that, more seeds, the long cluster tests, some with TLS or on sanitized servers,
                     and ./dev lint --changed; a skip fails, unless .dev/test/allowed_skips.txt has it
    --production     only the tests of storage and of real clusters, on the build that is shipped
                     (./dev libraries); --ci then adds only the long tests and those with TLS
    --secure         clusters use TLS, unless their test is about plaintext
    --filter TEXT    only tests whose name (suite/test, or file) contains TEXT, long ones too;
                     with --ci, @tls, @asan and @tsan select those runs

Logs are in build/logs/, and the time of each program is in build/logs/stages/times.txt. Exit code 0
only if at least one case passed and none failed.
TEXT
}

command_run() {
    read_options "$@"
    need "$packages_build $packages_test"
    [[ $ci == false ]] || need "$packages_lint_new"
    need_program_of "promtool prometheus" promtool
    need_program_of etcd-server etcd
    want_from_conda_forge minio minio minio-server
    use_compiler_cache
    build_node_client
    # Tests build their own Go programs, but none should spend its time on compiling grpc-go.
    .dev/go.sh build example.org/flotilla || die "the Go client does not build; see above"
    [[ $ci == false ]] || .dev/go.sh build -race example.org/flotilla net/http/httptest testing ||
        die "the Go client does not build with the race detector; see above"
    run_tests
}
