# ./dev etcd-test: run etcd's clients, Kubernetes and other programs against the etcd gateway
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev etcd-test [--against-etcd] [etcdctl] [python] [node] [clientv3] [patroni] [kubernetes]
                [kubeadm] [seaweedfs] [traefik]

Runs programs that were written for etcd against three Flotilla nodes: those that you name, or all
of them, which takes about seven minutes. The logs are in build/logs/etcd/. The last four come from
conda-forge, and are skipped without micromamba.

    --against-etcd   run them against a real etcd, to check the tests themselves
TEXT
}

file_of_etcd_test() { # name
    case $1 in
    etcdctl) echo tests/cluster/etcd/etcdctl_test.py ;;
    kubernetes) echo bench/kubernetes/kubernetes_demo.py ;;
    python | node | clientv3 | patroni | kubeadm | seaweedfs | traefik)
        echo "tests/layers/etcd/programs/$1_test.py"
        ;;
    *) die "etcd-test: unknown argument '$1'; ./dev etcd-test --help lists the tests" ;;
    esac
}

install_for_etcd_test() { # name
    case $1 in
    python) need "$packages_etcd_python" ;;
    clientv3) need "$packages_etcd_go" ;;
    patroni) need "$packages_patroni" ;;
    kubernetes | kubeadm) want_kubernetes ;;
    seaweedfs) want_from_conda_forge seaweedfs weed seaweedfs=4.18 ;;
    traefik) want_from_conda_forge traefik traefik traefik=3.7.1 ;;
    node) need_node_etcd3 ;;
    esac
}

run_etcd_tests() { # files...
    local results code log passed=0 skipped=0 failed=0
    results=$(.dev/side_by_side.py --jobs 1 --logs build/logs/etcd "$@")
    while IFS=$'\t' read -r code _ _ log; do
        case $code in
        0) passed=$((passed + 1)) ;;
        77) skipped=$((skipped + 1)) ;;
        *) failed=$((failed + 1)) ;;
        esac
        [[ $code == 0 ]] || tail -v -n 40 "$log" >&2
    done <<<"$results"
    echo "$passed passed, $skipped skipped, $failed failed"
    [[ $failed == 0 ]]
}

command_run() {
    local names=() files=() name
    export ETCD_TEST_AGAINST=flotilla
    for name in "$@"; do
        if [[ $name == --against-etcd ]]; then ETCD_TEST_AGAINST=etcd; else names+=("$name"); fi
    done
    [[ ${#names[@]} -gt 0 ]] ||
        names=(etcdctl python node clientv3 patroni kubernetes kubeadm seaweedfs traefik)
    for name in "${names[@]}"; do
        files+=("$(file_of_etcd_test "$name")")
    done
    need "$packages_build python3 iproute2 etcd-client"
    for name in "${names[@]}"; do
        install_for_etcd_test "$name"
    done
    if [[ $ETCD_TEST_AGAINST == etcd ]]; then
        need_program_of etcd-server etcd
    else
        build_release cmd/flotilla
    fi
    cluster_test_environment
    run_etcd_tests "${files[@]}"
}
