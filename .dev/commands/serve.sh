# ./dev serve: build the program quickly, and run a local cluster until Ctrl-C
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev serve [OPTIONS]

Builds build/debug/cmd/flotilla, which takes less time than the demo's build, and runs `flotilla
dev-cluster` with the options. Clients find it at 127.0.0.1:7000.
TEXT
    help_of_program build/debug/cmd/flotilla dev-cluster --help
}

command_run() {
    need "$packages_build lld python3-h2 python3-protobuf" # the Python client needs the last two
    build_debug cmd/flotilla
    exec build/debug/cmd/flotilla dev-cluster "$@"
}
