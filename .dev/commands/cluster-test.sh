# ./dev cluster-test: run one test that starts real processes
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev cluster-test NAME [ARGUMENTS]

Builds the program and runs tests/cluster/*/NAME_test.py, with its output on the terminal. The
arguments go to the test; most tests take the names of their cases.

    ./dev cluster-test drain
    ./dev cluster-test outage Outage.test_placement_away
TEXT
}

command_run() {
    local tests=(tests/cluster/*/"${1:-}"_test.py)
    [[ -x ${tests[0]} ]] || die "cluster-test: name one of the files tests/cluster/*/NAME_test.py"
    need "$packages_build $packages_test"
    # shellcheck source=.dev/test/clusters.sh
    source .dev/test/clusters.sh
    prepare_cluster_tests "${tests[0]}"
    build_release "${cluster_programs[@]}"
    cluster_test_environment
    exec "${tests[0]}" "${@:2}"
}
