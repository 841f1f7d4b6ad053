# ./dev traces: run or rewrite the Raft core's trace tests
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev traces [--rewrite]

Runs the Raft core's trace tests, tests/raft/traces/*.trace, which list commands to a group and
their expected output (./dev test runs them too). Shows the first difference in each file that
fails. Ends with one line of JSON; exit code 0 only if all pass.

    --rewrite    replace the expected output with the actual one, keeping comments; review the diff
TEXT
}

command_run() {
    local code=0 log=build/logs/traces.log
    [[ $# -eq 0 || ($# -eq 1 && $1 == --rewrite) ]] || die "traces: unexpected argument '$1'; see ./dev traces --help"
    build_release tests/raft/test_raft
    mkdir -p build/logs
    [[ $# -eq 0 ]] || export FLOTILLA_REWRITE_TRACES=1
    build/release/tests/raft/test_raft --filter='raft_traces/*' >"$log" 2>&1 || code=$?
    cat "$log" >&2
    echo "{\"traces\":$(find tests/raft/traces -name '*.trace' | wc -l),\"failed\":$(grep -c '^\[FAIL\]' "$log"),\"rewritten\":$(grep -c '^rewritten: ' "$log")}"
    return "$code"
}
