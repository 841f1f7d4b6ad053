# ./dev bench: run the load generator, or an experiment
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

# The script of each experiment, by its name.
declare -A scripts=([waits]=tests/cluster/waits.py [kubernetes-size]=bench/kubernetes/kubernetes_size.py)
for script in bench/{compare/compare,faults/faults,leases/leases,soak/soak,experiments/*}.py; do
    [[ ! -x $script ]] || scripts[$(basename "${script//_/-}" .py)]=$script
done

is_experiment() { # name
    [[ -n $1 && -n ${scripts[$1]:-} ]]
}

run_script() { # name, options...
    FLOTILLA_BIN=${FLOTILLA_BIN:-$root/$flotilla} PYTHONPATH=$root/bench/harness \
        exec "${scripts[$1]}" "${@:2}"
}

print_experiments() { # reads their names
    local name
    sort | while read -r name; do
        printf '    %-16s %s\n' "$name" "$(sed -n '2s/"""//gp' "${scripts[$name]}")"
    done
}

command_help() {
    if is_experiment "${1:-}"; then
        [[ $1 != soak ]] || need "$packages_split" # it imports gRPC at once
        run_script "$1" --help
    fi
    cat <<'TEXT'
./dev bench NAME [OPTIONS]

Each NAME has --help. These experiments start their own clusters, and need an idle machine:

TEXT
    printf '%s\n' "${!scripts[@]}" | print_experiments
    cat <<'TEXT'

They measure the build that is shipped, whose libraries the first run compiles (./dev libraries).
DEV_LIBRARIES=system measures the demo's build instead, DEV_LIBRARIES=conda the shipped one with
conda-forge's newest gRPC, and FLOTILLA_BIN any binary. Each ends with one line of JSON. The exit
code is 1 when a floor is missed, and 1 or 2 when a measurement fails.

Any other NAME is a command of the load generator, `flotilla bench`. Most of those, such as put and
hot-issuer, need a running router. `limits` measures this machine, and `raft` the Raft core alone.
TEXT
    help_of_program "$flotilla" bench "$@"
}

packages_of() { # experiment
    case $1 in
    etcd-size | stalled-clients) echo "$packages_split" ;;
    backup) echo "python3 $packages_postgresql" ;;
    clients) echo "$packages_split etcd-server python3-etcd3 $packages_etcd_go $packages_go" ;;
    faults) echo "$packages_split etcd-server gcc libc6-dev iproute2 nftables" ;;
    kubernetes-size) echo "python3 python3-grpcio openssl" ;;
    leases) echo "$packages_split etcd-server $packages_etcd_go $packages_postgresql" ;;
    ledger) echo "$packages_split gcc libc6-dev $packages_postgresql" ;;
    placement) echo "$packages_placement" ;;
    size | soak) echo "$packages_split gnuplot-nox" ;;
    transact | store) echo "$packages_split gcc libc6-dev $packages_go $packages_pgx python3-asyncpg
        $packages_postgresql" ;;
    watch) echo "$packages_split etcd-server" ;;
    *) echo "$packages_scale" ;;
    esac
}

# Debian's PostgreSQL is older. It still gives the user that a server needs in place of root. That
# user cannot enter root's cache, so the programs go into build/.
prefer_postgresql_18() {
    local prefix=$root/build/tools/postgresql-18
    [[ -z ${POSTGRESQL_BIN:-} ]] || return 0
    if [[ ! -x $prefix/bin/postgres ]]; then
        if ! command -v micromamba >/dev/null; then
            say "Using the system's PostgreSQL; for version 18, install micromamba or set POSTGRESQL_BIN"
            return
        fi
        install_from_conda_forge "$prefix" postgresql=18 ||
            die "micromamba could not install PostgreSQL 18; set POSTGRESQL_BIN to the programs of another"
    fi
    export POSTGRESQL_BIN=$prefix/bin
}

# MongoDB is optional, so only --mongodb installs it and its driver.
provide_mongodb() {
    local prefix=$root/build/tools/mongodb-8
    need golang-mongodb-mongo-driver-dev
    [[ -z ${MONGODB_BIN:-} ]] || return 0
    if [[ ! -x $prefix/bin/mongod ]]; then
        command -v micromamba >/dev/null || return 0 # the experiment looks on the PATH
        install_from_conda_forge "$prefix" mongodb=8 ||
            die "micromamba could not install MongoDB 8; set MONGODB_BIN to the directory of a mongod"
    fi
    export MONGODB_BIN=$prefix/bin
}

run_experiment() { # name, options...
    need "$(packages_of "$1")"
    [[ $1 != kubernetes-size ]] || want_kubernetes
    if [[ $1 == transact || $1 == store ]]; then
        prefer_postgresql_18
        [[ " $* " != *" --mongodb "* ]] || provide_mongodb
    fi
    if [[ $1 == clients ]]; then
        build_node_client
        need_node_etcd3
    fi
    if [[ $1 == scale-out && ($* != *--groups* || $* =~ beats|oracle|capacity) ]]; then
        build_release tests/sim/{idle_beats,scale_out} \
            tests/placement_sim/flotilla_{placement_sim,oracle_pauses}
        set -- "$@" --simulators build/release/tests
    fi
    [[ -n ${FLOTILLA_BIN:-} || " $* " == *" --groups capacity "* ]] || build_for_comparison
    run_script "$@"
}

binary_of_release() ( # commit
    # shellcheck source=/dev/null
    source .dev/commands/upgrade-test.sh
    released_binary "$1"
)

run_comparison() { # options...
    need "$packages_compare"
    [[ $* == *--systems* && $* != *postgresql* ]] || need "$packages_postgresql"
    if [[ $* == *gateway* ]]; then
        need "$packages_etcd_go"
        want_kubernetes
    fi
    [[ -n ${FLOTILLA_BIN:-} ]] || build_for_comparison
    run_script compare "$@"
}

run_regressions() { # options...
    local previous
    need "$packages_build git lld $packages_scale"
    previous=$(binary_of_release 48799125) || exit 1
    build comparable configure_comparable cmd/flotilla
    FLOTILLA_BIN=$root/build/comparable/cmd/flotilla run_script compare \
        --previous "$previous" --systems flotilla --rows forms,wide,main,ycsb,own,etcd "$@"
}

command_run() {
    local word others=()
    if [[ ${1:-} == compare ]]; then
        shift
        [[ ${1:-} != --transactions ]] || run_experiment transactions "${@:2}"
        [[ ${1:-} != --options ]] || run_script compare --help
        for word in "$@"; do
            [[ $word == --regressions ]] || others+=("$word")
        done
        [[ ${#others[@]} -eq $# ]] || run_regressions "${others[@]}"
        run_comparison "$@"
    fi
    if [[ ${1:-} == waits ]]; then
        build_release cmd/flotilla
        need "$packages_split iproute2"
        run_script "$@"
    fi
    if is_experiment "${1:-}"; then
        run_experiment "$@"
    fi
    build_release cmd/flotilla
    exec "$flotilla" bench "$@"
}
