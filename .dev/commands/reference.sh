# ./dev reference: regenerate the tables of flags, metrics and settings in docs/reference/
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev reference

Builds the binary, then writes docs/reference/flags.md from its help, and metrics.md and settings.md
from what a small cluster on loopback tells. Run it after you change a command, an option, a metric
or a setting: ./dev test fails while the pages are out of date.
TEXT
}

command_run() {
    [[ $# -eq 0 ]] || die "reference: unexpected argument '$1'; see ./dev reference --help"
    need "$packages_build python3"
    build_release cmd/flotilla
    cluster_test_environment
    exec .dev/reference.py docs/reference
}
