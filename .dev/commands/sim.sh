# ./dev sim: simulate whole clusters deterministically, from seeds
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev sim [--seeds N] [--from S] [--scenario NAME|all] [--minutes M] [--seconds V] [--jobs J] [--life] [--verbose]
          [--trace FILE]

Builds the simulator and runs whole clusters in virtual time, each made from a seed, with injected
faults, client load and continuous checks. A seed that breaks a rule is reported with the rule, the
last events and the command that replays it. Ends with one line of JSON; exit code 0 only if none
failed.

    ./dev sim --seeds 1000 --scenario all
    ./dev sim --from 17 --seeds 1 --verbose

Scenarios and every option: ./dev sim --help (the program's own text, once it is built).
TEXT
    help_of_program "$simulator" --help
}

simulator=build/simulator/tests/sim/flotilla_sim

command_run() {
    build_simulator
    exec "$simulator" "$@"
}
