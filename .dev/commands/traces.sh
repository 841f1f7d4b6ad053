# ./dev traces: our own stories of the Raft core
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev traces [--rewrite]

Runs our own traces of the Raft core, tests/raft/traces/*.trace: stories of a group, told as commands
and what they lead to (./dev test runs them too). Without options shows the first difference of each
file that is not as it is told. Ends with one line of JSON; exit code 0 only if all are.

    --rewrite    what happens replaces what is expected; comments stay. Then read the difference.
TEXT
}

command_run() {
    local code=0 log=build/logs/traces.log
    [[ $# -eq 0 || ($# -eq 1 && $1 == --rewrite) ]] || die "traces: unexpected argument '$1'; see ./dev traces --help"
    need "$packages_build"
    configure_debug >&2 || die "configuring failed; see above"
    ninja -C build/debug tests/raft/test_raft >&2 || die "the build failed; see above"
    mkdir -p build/logs
    [[ $# -eq 0 ]] || export FLOTILLA_REWRITE_TRACES=1
    build/debug/tests/raft/test_raft --filter='raft_traces/*' >"$log" 2>&1 || code=$?
    cat "$log" >&2
    echo "{\"traces\":$(find tests/raft/traces -name '*.trace' | wc -l),\"failed\":$(grep -c '^\[FAIL\]' "$log"),\"rewritten\":$(grep -c '^rewritten: ' "$log")}"
    return "$code"
}
