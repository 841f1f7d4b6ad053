# ./dev demo: run a local cluster under load, optionally kill a node, and verify the data
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev demo [--seconds N] [--nodes 3] [--ranges 16] [--grow] [--kill-leader] [--keep] [--secure]
           [--data-dir DIR]
./dev demo --workload bank|counterparties [the same options]
./dev demo --story [--nodes 5] [--rate 300]
./dev demo --disaster [--seconds 25] [--nodes 3] [--rate 500] [--interval-s 10] [--secure]
./dev demo --sale [--seconds 15] [--rate 400] [--seats N] [--secure]
./dev demo --wallet [--seconds 20] [--rate 200] [--restores 3]
./dev demo --standby [--payments 600] [--rate 200] [--nodes 3]
./dev demo --kubernetes [--kills 3]

Builds Flotilla and starts a whole cluster on this machine, as separate processes with data on
disk: placement, nodes, router. Loads it with reservations against issuers, of which one is hot,
kills the busiest node on request, verifies, and ends with one line of JSON. Exit code 0 only if
nothing was lost, doubled or overbooked.

    ./dev demo --seconds 20 --kill-leader
    ./dev demo --seconds 20 --ranges 1 --grow     one range becomes many, under load
    ./dev demo --nodes 5 --story                  a hot issuer is isolated; nodes come, fail and go
    ./dev demo --disaster                         all disks are lost; restore, and retry every write
    ./dev demo --sale                             buyers hold seats, and pay, leave or retry
    ./dev demo --wallet                           a ledger stays sound through kills and restores
    ./dev demo --standby                          the wallet switches over and back, and loses a site
    ./dev demo --kubernetes                       Kubernetes runs on it while nodes are killed
TEXT
    [[ ! " $* " =~ \ --(disaster|sale|wallet|standby|kubernetes)\  ]] || return 0
    help_of_program "$flotilla" demo "$@"
}

command_run() {
    local script="" packages=$packages_split
    case " $* " in
    *" --story "*) script=bench/story.py packages=python3 ;;
    *" --disaster "*) script=bench/disaster/disaster.py ;;
    *" --sale "*) script=bench/sale/sale.py ;;
    *" --wallet "*) script=bench/wallet/wallet_demo.py ;;
    *" --standby "*) script=bench/wallet/standby_demo.py ;;
    *" --kubernetes "*) script=bench/kubernetes/kubernetes_demo.py packages=python3 ;;
    esac
    [[ -z $script ]] || need "$packages_build $packages"
    build_release cmd/flotilla
    [[ -n $script ]] || exec "$flotilla" demo "$@"
    if [[ $script == bench/kubernetes/* ]]; then
        want_kubernetes
        export PYTHONPATH=$root/bench/harness
    fi
    FLOTILLA_BIN=$root/$flotilla exec "$script" "$@"
}
