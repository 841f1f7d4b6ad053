# The options of ./dev test that put .dev/stalls.py before each test.
# shellcheck shell=bash disable=SC2154 # ./dev and its command set the shared variables

stall_seed="" stall_gap_ms="" stalls=()

whole_number() { # option, value
    [[ $2 =~ ^[0-9]{1,18}$ ]] || die "test: $1 needs a whole number, not '$2'"
    echo $((10#$2))
}

check_stall_options() {
    [[ -n $stall_seed || -z $stall_gap_ms ]] || die "test: --stall-gap-ms needs --stalls"
    [[ -z $stall_gap_ms ]] || ((stall_gap_ms >= 10 && stall_gap_ms <= 60000)) ||
        die "test: --stall-gap-ms must be from 10 to 60000"
    [[ -z $stall_seed || $ci$sanitizers == falsefalse ]] ||
        die "test: stalls and the leak check both need ptrace; run --stalls without --sanitizers and --ci"
}

how_to_repeat_stalls() {
    [[ -z $stall_seed ]] ||
        echo "To repeat these stalls, use --stalls=$stall_seed${stall_gap_ms:+ --stall-gap-ms $stall_gap_ms}"
}

# Sets $stalls to the words before each test's command.
prepare_stalls() {
    [[ -n $stall_seed ]] || return 0
    stalls=("$root/.dev/stalls.py" "--seed=$stall_seed" ${stall_gap_ms:+"--gap-ms=$stall_gap_ms"})
    "${stalls[@]}" true || exit
    say "$(how_to_repeat_stalls)"
}
