# ./dev chaos: let a seeded operator loose on a cluster whose clients keep paying
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev chaos [--seed N] [--acts 6] [--play ACT...] [--habits [HABIT...]]

Runs a cluster with a backup, a feed and a standby, while clients pay and repeat old ids. A
careless operator runs commands, kills some halfway and follows their advice. A proxy delivers
requests again, late. Exit code 0 only if the rules of bench/chaos/README.md hold. A run that fails
keeps its logs and data in build/logs/chaos/.

    ./dev chaos                               a fresh seed
    ./dev chaos --seed 7                      the same acts and choices each time
    ./dev chaos --play archive switch_over    these acts, in this order
    ./dev chaos --seed 7 --habits             with a careful operator
TEXT
}

command_run() {
    need "$packages_split"
    build_release cmd/flotilla
    FLOTILLA_BIN=$root/$flotilla exec bench/chaos/chaos.py "$@"
}
