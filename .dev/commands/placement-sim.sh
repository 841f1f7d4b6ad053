# ./dev placement-sim: simulate the planner on up to 1,000 nodes
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev placement-sim [--scenario NAME] [--nodes N] [--seed S] [--ignore-time]
./dev placement-sim --pauses

Runs the production planner against virtual clusters. Prints for each scenario: operators, bytes
moved against their lower bound, the spread of replicas, bytes, leaders and load, bytes moved
for fewer peers, peers per node (fewest, mean, most), time to balance, flaps, and the longest round.
Ends with one line of JSON; exit code 0 only if all bounds of tests/placement_sim/main.c hold. A
full run with 100 nodes takes a few minutes on one processor, and with 1,000 much longer.

    --scenario NAME  scale-out, scale-in, rack-loss, zone-loss, hot-spots, unequal-disks,
                     slow-node, mass-split, flapping-node, rolling-restart, scattered, growth,
                     repairs, fill, append, aged, few-ranges, nightly-load (default: all)
    --nodes N        30 to 1000 (default), with 100 times as many ranges
    --seed S         random seed for sizes, loads and the initial layout (default 1)
    --ignore-time    do not check the processor time of a round
    --pauses         instead, time what placement's thread does at 100,000 ranges, and print its
                     longest pause as a share of a planning round; exit code 0 up to 0.1
TEXT
}

command_run() {
    if [[ ${1-} == --pauses ]]; then
        build_release tests/placement_sim/flotilla_oracle_pauses
        exec build/release/tests/placement_sim/flotilla_oracle_pauses "${@:2}"
    fi
    build_release tests/placement_sim/flotilla_placement_sim
    exec build/release/tests/placement_sim/flotilla_placement_sim "$@"
}
