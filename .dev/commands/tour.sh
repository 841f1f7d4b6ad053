# ./dev tour: redraw the diagrams of docs/internals/architecture.md
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev tour

Runs seeds of the simulator until their traces have a write, a fail-over, a split and a transaction,
and draws each as a sequence diagram into docs/tour/. The same code gives the same pictures. Ends
with one line of JSON: the seeds.
TEXT
}

command_run() {
    [[ $# -eq 0 ]] || die "tour: unexpected argument '$1'; see ./dev tour --help"
    need "$packages_build python3"
    build_release tests/sim/flotilla_sim
    exec tests/tour/tour.py build/release/tests/sim/flotilla_sim docs/tour
}
