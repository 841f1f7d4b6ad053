# ./dev grpc-test: build with conda-forge's newest gRPC, and test rpc/, the clients and clusters
# shellcheck shell=bash disable=SC2034,SC2154 # variables are shared with ./dev and ./dev test

source .dev/commands/test.sh

# What depends on the core: transports, clients, hostile peers, bad links, overload and shutdown.
grpc_paths=(tests/rpc tests/clients tests/cluster/security
    tests/cluster/clients/{bindings,crowd,foreign_client,frozen_server,http_status,library}_test.py
    tests/cluster/clients/{loops,memory,reasons,relay,scenarios,serving_nodes,threads,watch}_test.py
    tests/cluster/commands/{command_line,demo,sigterm,wrong_port}_test.py
    tests/cluster/etcd/{etcdctl,shared_port}_test.py
    tests/cluster/faults/{catch_up,cut_off,deadlines,descriptors,faults,outage}_test.py
    tests/cluster/faults/{rolling_restart,shutdown,slow_link}_test.py)

# The value of GRPC_EXPERIMENTS for each kind of thread that can read the sockets.
declare -A experiments=([loops]="-event_engine_client,-event_engine_listener" [core]="")
readers=(loops core)

command_help() {
    cat <<'TEXT'
./dev grpc-test [--readers loops|core] [--quick] [--serial] [--secure] [PATH...]

Installs conda-forge's newest gRPC, and builds with it in build/conda/. Then runs the tests of rpc/
and the clients, and those of real clusters that depend on gRPC, the hostile ones included. It needs
micromamba on the PATH. DEV_GRPC=1.71 in the environment chooses another version.

The tests run twice: with Flotilla's loops reading the sockets, as the program prefers, and with
the core's own threads reading them. rpc/grpc/compat/README.md explains both.

    --readers WHO   only one of these two runs
    PATH...         these tests instead; `tests/cluster` runs all tests of real clusters

The other options, the logs and the last line are those of ./dev test.
TEXT
}

# Some tests load libflotilla into Python, which would have Debian's older C++ library by then.
run_clusters_over_conda() {
    local library
    library=$(ldd build/conda/cmd/flotilla | sed -n 's/.*libstdc++.* => \(.*\) (.*/\1/p')
    mkdir -p build/conda/runtime && ln -sf "$library" build/conda/runtime/ &&
        LD_LIBRARY_PATH=$root/build/conda/runtime run_cluster_tests "${usual_tests[@]}"
}

# In place of ./dev test's.
run_chosen_stages() {
    local reader cluster_logs
    stage build_conda build_chosen
    has_passed build_conda || return 0
    for reader in "${readers[@]}"; do
        export GRPC_EXPERIMENTS=${experiments[$reader]}
        cluster_logs=build/logs/cluster-$reader
        [[ ${#chosen_units[@]} -eq 0 ]] || GRPC_VERBOSITY=ERROR stage "unit_$reader" run_chosen_units
        [[ $reader == core ]] || unset GRPC_EXPERIMENTS # the program sets the switches itself
        [[ ${#usual_tests[@]} -eq 0 ]] || stage "clusters_$reader" run_clusters_over_conda
    done
}

command_run() {
    while [[ $# -gt 0 ]]; do
        case $1 in
        --readers)
            [[ ${2:-} =~ ^(loops|core)$ ]] || die "grpc-test: --readers takes loops or core"
            readers=("$2")
            shift
            ;;
        --quick | --serial | --secure | [!-]*) read_options "$1" ;;
        *) die "grpc-test: unknown option '$1'; see ./dev grpc-test --help" ;;
        esac
        shift
    done
    [[ ${#paths[@]} -gt 0 ]] || paths=("${grpc_paths[@]}")
    need "$packages_build $packages_test"
    tested_build=conda
    choose_by_paths "${paths[@]}"
    prepare_cluster_tests "${usual_tests[@]}"
    run_tests
}
