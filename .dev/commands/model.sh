# ./dev model: every state of small models, and of broken variants that must be found
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev model [NAME...] [--jobs J] [--list]

Searches every state of the models in tests/models/ with spin: each case as it is, which must hold,
and in its broken variants, each of which must be found. Ends with one line of JSON; exit code 0
only if all is as it must be. All of it takes a minute or two on two free processors.

    NAME       cases (default: all; --list prints them with their broken variants)
    --jobs J   searches at a time, each of up to 1.9 GB (default 2)

What spin said, and the way to what it found, stay in build/models/.
TEXT
}

command_run() {
    need "$packages_model"
    exec tests/models/models.py "$@"
}
