# ./dev serve: build the program, and run a local cluster until Ctrl-C
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev serve [OPTIONS]

Builds build/release/cmd/flotilla, as the demo does, and runs `flotilla dev-cluster` with the
options. Clients find it at 127.0.0.1:7000.
TEXT
    help_of_program build/release/cmd/flotilla dev-cluster --help
}

command_run() {
    need "$packages_build python3-h2 python3-protobuf" # the Python client needs the last two
    build_release cmd/flotilla
    exec build/release/cmd/flotilla dev-cluster "$@"
}
