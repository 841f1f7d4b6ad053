# ./dev test: build everything and run the tests
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

source .dev/test/stages.sh
source .dev/test/builds.sh
source .dev/test/stalls.sh
source .dev/test/unit.sh
source .dev/test/clusters.sh
source .dev/test/paths.sh

quick=false serial=false sanitizers=false ci=false store=false filter="" paths=() long_tests=() clusters_secure=${FLOTILLA_TEST_SECURE:-0}

# ---- the schedule: tests that wait run beside work that computes ---------------------------------

usual_clusters() { stage clusters run_cluster_tests "${usual_tests[@]}"; }
long_clusters() { stage clusters_long run_cluster_tests "${long_tests[@]}"; }
realtime_with_gcc() { test_builds realtime release; }
realtime_with_sanitizers() { test_builds realtime asan tsan; }
unit_with_gcc() { test_builds unit release; }
unit_with_sanitizers() { test_builds unit asan tsan; }
all_with_gcc() { together realtime_with_gcc unit_with_gcc; }
all_with_sanitizers() { together realtime_with_sanitizers unit_with_sanitizers; }

sanitized_clusters() { stage clusters_sanitized run_cluster_tests "${sanitized_tests[@]}"; }

long_simulation() {
    [[ simulated_clusters == *"$filter"* ]] || return 0
    # The unit tests have run the seeds before.
    stage simulation_long nice build/release/tests/sim/flotilla_sim --scenario all --seconds 6 \
        --from 36 --seeds 165
}

linters() {
    [[ linters == *"$filter"* ]] || return 0
    stage linters .dev/lint_new.py build/release --changed
}

run_stages() {
    stage build_release build_with_gcc
    has_passed build_release || return 0
    [[ $ci == false ]] || linters
    if [[ $quick == true ]]; then
        all_with_gcc
    else
        together usual_clusters all_with_gcc
    fi
    if [[ $ci == true ]]; then
        together long_clusters build_with_sanitizers
        together sanitized_clusters long_simulation
        all_with_sanitizers
    elif [[ $sanitizers == true ]]; then
        build_with_sanitizers
        all_with_sanitizers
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
        --keep-going) keep_going=true ;;
        --sanitizers) sanitizers=true ;;
        --ci) ci=true ;;
        --production) tested_build=production ;;
        --secure) clusters_secure=1 ;;
        --stalls)
            [[ ! ${2:-} =~ ^[0-9]+$ ]] || die "test: give the seed as --stalls=$2"
            stall_seed=$((SRANDOM % 1000000))
            ;;
        --stalls=*) stall_seed=$(whole_number --stalls "${1#*=}") || exit ;;
        --stall-gap-ms)
            stall_gap_ms=$(whole_number "$1" "${2:-}") || exit
            shift
            ;;
        --stall-gap-ms=*) stall_gap_ms=$(whole_number --stall-gap-ms "${1#*=}") || exit ;;
        --filter)
            [[ $# -ge 2 ]] || die "test: --filter needs a text"
            filter=$2
            shift
            ;;
        --filter=*) filter=${1#*=} ;;
        store) store=true ;;
        -*) die "test: unknown option '$1'; see ./dev test --help" ;;
        *) paths+=("$1") ;;
        esac
        shift
    done
    [[ $tested_build == release || $sanitizers == false ]] ||
        die "test: the production build has no sanitizers; choose --production or --sanitizers"
    [[ ${#paths[@]} -eq 0 || $tested_build-$sanitizers-$ci-$filter == release-false-false- ]] ||
        die "test: a path goes only with --quick, --serial, --secure and --stalls; otherwise choose with --filter"
    [[ $store == false || ${#paths[@]} -eq 0 ]] || die "test: give either store or paths"
    check_stall_options
}

what_is_left_out() {
    local count=${#long_tests[@]} all=(tests/cluster/*/*_test.py)
    stages_not_run
    if [[ $store == true ]]; then
        echo "Left out: the tests of the layers. ./dev test runs them too."
        return
    fi
    [[ $ci == false && -z $filter && ${#paths[@]} -eq 0 ]] || return 0
    [[ $quick == false ]] || count=${#all[@]}
    echo "Left out: $count of the ${#all[@]} files of cluster tests. ./dev test tests/cluster runs all" \
        "of them, and ./dev test --ci also the sanitizers and the linters."
}

run_tests() {
    local start=$EPOCHREALTIME strict=() schedule=run_stages
    [[ $ci == false ]] || strict=(--allowed-skips .dev/test/allowed_skips.txt)
    [[ $tested_build == release ]] || schedule=run_production_stages
    [[ ${#paths[@]} -eq 0 ]] || schedule=run_chosen_stages
    export PYTHONDONTWRITEBYTECODE=1
    rm -rf "$stages"
    mkdir -p "$stages"
    sanitizer_environment
    prepare_stalls
    interruptibly "$schedule"
    .dev/summary.py "$stages" --wall-s "$(seconds_since "$start")" \
        --remark "$(what_is_left_out && how_to_repeat_stalls)" "${strict[@]}"
}

command_help() {
    cat <<'TEXT'
./dev test [store] [--quick] [--serial] [--sanitizers] [--ci] [--keep-going] [--production]
           [--secure] [--filter TEXT] [--stalls[=SEED] [--stall-gap-ms N]]
./dev test [--quick] [--serial] [--secure] [--stalls[=SEED] [--stall-gap-ms N]] PATH...

Builds with gcc, and runs the unit tests, the simulations and the tests of real clusters side by
side. Ends with the time of each stage, the cases that were skipped or failed, a line of JSON and a
line of text. Once a stage has failed, no other begins.

With `store`, it leaves out the tests of the layers: the ledger, etcd's API, backups and the console.

With a PATH from the repository's root, it builds and runs only the tests of that file or folder:

    range/locks/lock_wait.c   its lock_wait_test.c; without one, the tests of its folder
    range/locks               tests/range/locks/; without that folder, tests/range/
    layers/backup             tests/layers/backup/ and tests/cluster/backup/
    a test, or a folder in tests/   those tests

Without --ci, it leaves out the cluster tests that are marked `# Only in CI`, and says how many.

    --quick          no tests of real clusters
    --serial         one stage and one cluster test at a time
    --keep-going     run the remaining stages after one has failed
    --stalls[=SEED]  pauses each test's processes at seeded moments, for up to half a second, as a
                     busy machine does; without SEED it takes a fresh one, and prints it
    --stall-gap-ms N the mean time between two such stalls: 10 to 60000, and 1500 by default
    --sanitizers     then the unit tests again, under clang's address and undefined-behaviour
                     sanitizers, and those with threads under its thread sanitizer
    --ci             first ./dev lint --changed; then all that, more seeds, the long cluster tests,
                     and some with TLS or on sanitized servers. A skip fails, unless
                     .dev/test/allowed_skips.txt has it
    --production     only the tests of storage and of real clusters, on the build that is shipped
                     (./dev libraries); --ci then adds only the long tests and those with TLS
    --secure         clusters use TLS, unless their test chooses plaintext
    --filter TEXT    only tests whose name (suite/test, or file) contains TEXT, long ones too;
                     with --ci, @tls, @asan and @tsan select those runs

Logs are in build/logs/, and the time of each program is in build/logs/stages/times.txt. Exit code 0
only if at least one case passed and none failed.
TEXT
}

# All at once, so that a system without apt gets one list. A path's cluster tests are looked up
# here, because choose_by_paths configures the build.
need_for_tests() {
    local packages="$packages_build $packages_test" tests=("${usual_tests[@]}") path
    [[ $ci$sanitizers == falsefalse ]] || packages+=" llvm" # it gives the sanitizers' reports their names
    if [[ $ci == true ]]; then
        packages+=" $packages_lint_new"
        tests+=("${long_tests[@]}")
    fi
    for path in "${paths[@]}"; do
        [[ ! -d tests/cluster/$path ]] || path=tests/cluster/$path
        [[ $path != tests/cluster* || ! -e $path ]] ||
            mapfile -t -O "${#tests[@]}" tests < <(find "$path" -name '*_test.py')
    done
    [[ $ci$quick == falsetrue ]] || packages+=" $(packages_of_cluster_tests "${tests[@]}")"
    need "$packages"
}

command_run() {
    read_options "$@"
    [[ ${#paths[@]} -gt 0 ]] || list_cluster_tests
    need_for_tests
    use_compiler_cache
    [[ ${#paths[@]} -eq 0 ]] || choose_by_paths "${paths[@]}"
    if [[ $ci == true ]]; then
        prepare_cluster_tests "${usual_tests[@]}" "${long_tests[@]}" "${sanitized_tests[@]}"
        build_node_client
    elif [[ $quick == false ]]; then
        prepare_cluster_tests "${usual_tests[@]}"
    fi
    run_tests
}
