# Runs and times the stages of ./dev test, and leaves their records for .dev/summary.py.
# shellcheck shell=bash disable=SC2154 # ./dev and its command set the shared variables

stages=build/logs/stages keep_going=false

logged() { # command...
    ("$@") >"$record.log" 2>&1 </dev/null
}

one_has_failed() {
    grep -qs '^[1-9]' "$stages"/*.stage
}

# A failure is recorded, not returned, and no stage begins after it. The command's output goes to the
# stage's log. It can show progress on descriptor 3, and leaves its results in files whose names
# begin with $record.
stage() { # name, command...
    local record=$stages/$1 TIMEFORMAT='%1R %1U %1S' times code=0 verb=ended
    if [[ $keep_going == false ]] && one_has_failed; then
        echo "$1" >>"$stages/not-run"
        return
    fi
    : >"$record.stage"
    say "$1 begins"
    { times=$({ time logged "${@:2}"; } 2>&1) || code=$?; } 3>&2
    echo "$code ${times##*$'\n'}" >"$record.stage"
    [[ $code -eq 0 ]] || verb=FAILED
    say "$1 $verb after ${times%% *} s"
}

stages_not_run() {
    [[ ! -s $stages/not-run ]] ||
        echo "Not run after the failure: $(xargs <"$stages/not-run"). --keep-going runs them too."
}

has_passed() { # name of a stage
    grep -qs '^0 ' "$stages/$1.stage"
}

# Runs two functions at once, or with --serial one after the other.
together() { # function, function
    if [[ $serial == true ]]; then
        "$1"
        "$2"
        return
    fi
    "$2" &
    local other=$!
    "$1"
    wait "$other"
}

# Gives a function a process group of its own, so that an interrupt ends all that it has started.
interruptibly() { # function
    set -m
    "$1" </dev/null &
    set +m
    # shellcheck disable=SC2064 # the job that has just begun
    trap "kill -- -$! 2>/dev/null" EXIT
    wait "$!"
    trap - EXIT
}
