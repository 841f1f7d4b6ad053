# ./dev mutate: bugs put into copies of the code, which the checks must see
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev mutate [NAME...] [--jobs J] [--seeds N] [--check CHECK] [--results FILE] [--minutes M]
             [--table FILE] [--list]

Puts one bug of tests/mutations/ at a time into a copy of the tree, builds it, and runs the checks
that the patch names until one sees the bug. Prints for each: caught or SURVIVED, by what, and after
how many seeds; then one line of JSON. Exit code 0 only if all were caught.

    NAME           03-vote-by-incoming-half, or 03, or vote-by-incoming-half; default: all
    --jobs J       at a time, each in a copy of its own (default: processors)
    --seeds N      give up after N seeds of the cluster simulator, 100 N of the Raft simulator
                   (default 200)
    --check CHECK  ask this one instead of those the patch names: raft, sim, sim:SCENARIO,
                   test_FOLDER, test_FOLDER:SUITE, test_FOLDER:SUITE/TEST; may be repeated
    --results FILE add what becomes of each to FILE, and leave out what FILE says was caught: for a
                   run in portions, or one that was interrupted
    --minutes M    begin no further one after M minutes
    --table FILE   write what saw which bug to FILE, as Markdown; also what --results left out
    --list         only print what there is

The copies and their builds stay in build/mutate/, so that the next run is faster.
TEXT
}

command_run() {
    local argument
    for argument in "$@"; do # reading what there is needs no compiler
        [[ $argument != --list ]] || exec tests/mutations/mutate.py "$@"
    done
    need "$packages_build python3 git lld"
    exec tests/mutations/mutate.py "$@"
}
