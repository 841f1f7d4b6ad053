# ./dev clean: remove all builds
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

command_help() {
    cat <<'TEXT'
./dev clean

Removes build/ and with it every build, log and test result.
TEXT
}

command_run() {
    [[ $# -eq 0 ]] || die "clean: unexpected argument '$1'; see ./dev clean --help"
    local existed=false
    [[ ! -d build ]] || existed=true
    rm -rf build
    echo "{\"removed\":$existed}"
}
