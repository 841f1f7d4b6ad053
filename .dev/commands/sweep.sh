# ./dev sweep: find the small mutations of a file that no test catches
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'EOF'
./dev sweep PATH... [--seconds S] [--seeds N] [--tests PATTERN] [--fresh]

Makes every small mutant of files in raft/, txn/, range/, router/ or placement/, and lists those that
no test notices. It shows where a test is missing: tests/sweep/README.md. Ends with one line of JSON.

    ./dev sweep range/split_merge/merge.c
EOF
}

command_run() {
    need "$packages_build python3"
    exec tests/sweep/sweep.py "$@"
}
