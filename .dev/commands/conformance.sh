# ./dev conformance: run public test data through the Raft core
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev conformance DIR [--diff]

Runs every conformance data file under DIR (quorum, configuration changes, traces) through the Raft
core: a line per file, then one line of JSON. Exit code 0 only if all pass. --diff shows the first
difference of each file that fails.
TEXT
}

command_run() {
    [[ $# -ge 1 && $1 != -* ]] || die "conformance: a directory is needed; see ./dev conformance --help"
    build_release tests/conformance/flotilla_conformance
    exec build/release/tests/conformance/flotilla_conformance "$@"
}
