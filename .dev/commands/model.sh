# ./dev model: model-check the protocols, and broken variants that must fail
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev model [NAME...] [--jobs J] [--list]

Searches every state of the models in tests/models/ with spin: each case must hold as it is,
and must fail in each of its broken variants. Ends with one line of JSON; exit code 0
only if both are true. A full run takes a minute or two on two free processors.

    NAME       cases (default: all; --list prints them with their broken variants)
    --jobs J   searches at a time, each of up to 1.9 GB (default 2)

Spin's output and counterexamples are kept in build/models/.
TEXT
}

command_run() {
    need "$packages_model"
    exec tests/models/models.py "$@"
}
