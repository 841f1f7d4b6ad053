# ./dev mutate: inject known bugs, and check that the simulators catch them
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev mutate [WORD...] [--seeds N] [--list] [--verify]

Applies one patch of tests/mutations/ at a time to a copy of the tree, and runs the simulator until
the rule that the patch names fails. Ends with one line of JSON. Exits with 0 if all were caught.

    WORD       only the patches with this in their name, such as raft- or lease (default: all)
    --seeds N  give up after N seeds (default: 100 for a cluster, 2000 for Raft, 10 for placement)
    --list     print the names of the patches
    --verify   only check that the patches are well-formed and apply

The copy and its build stay in build/mutate/, so that the next run is faster.
TEXT
}

command_run() {
    if [[ " $* " != *" --list "* && " $* " != *" --verify "* ]]; then
        need "$packages_build python3 git lld"
        PKG_CONFIG_PATH=$(libraries_path | tr , :) || exit
        export PKG_CONFIG_PATH
    fi
    exec tests/mutations/mutate.py "$@"
}
