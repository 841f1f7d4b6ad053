# ./dev fmt: format the C files, wrap the prose
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

c_files() {
    find base raft storage txn range router leases placement rpc layers clients bench program server cmd examples tests \
        -name '*.[ch]' | sort
}

run_fmt() {
    local check=false files unformatted=0 changed start=$EPOCHREALTIME
    case ${1:-} in
    "") ;;
    --check) check=true ;;
    *) die "fmt: unknown option '$1'; see ./dev fmt --help" ;;
    esac
    mapfile -t files < <(c_files)
    # clang-format says what it would replace; a file counts once.
    mapfile -t changed < <(clang-format --dry-run "${files[@]}" 2>&1 |
        sed -n 's/^\([^:]*\):[0-9]*:[0-9]*: warning: code should be.*/\1/p' | sort -u)
    unformatted=${#changed[@]}
    if [[ $unformatted -gt 0 ]]; then
        printf '%s\n' "${changed[@]}" >&2
        [[ $check == true ]] || clang-format -i "${changed[@]}"
    fi
    [[ $check == true ]] || .dev/prose.py --wrap
    echo "{\"files\":${#files[@]},\"unformatted\":$unformatted,\"changed\":$(
        [[ $check == true ]] && echo 0 || echo "$unformatted"
    ),\"wall_s\":$(seconds_since "$start")}"
    [[ $check == false || $unformatted -eq 0 ]]
}

command_help() {
    cat <<'TEXT'
./dev fmt [--check]

Formats all C files in place with clang-format, and wraps the prose of Markdown at 100 columns.
With --check changes nothing and fails if a C file is not formatted.
TEXT
}

command_run() {
    need "$packages_lint"
    run_fmt "$@"
}
