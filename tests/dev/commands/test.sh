# ./dev test: build everything and run all tests
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

passed=0 failed=0 skipped=0
stage_number=0 stage_count=0 stage_name="" stage_start=0 stage_log=""
failures=() # one line of text each
filter=""

# Errors a sanitizer finds end the process at once, with an exit code that no test expects.
sanitizer_environment() {
    export ASAN_OPTIONS="detect_leaks=1:detect_stack_use_after_return=1:exitcode=99"
    export UBSAN_OPTIONS="halt_on_error=1:print_stacktrace=1:exitcode=99"
    # Some tests fork although the engine has threads; the children only open it again.
    export TSAN_OPTIONS="halt_on_error=1:second_deadlock_stack=1:die_after_fork=0:exitcode=99"
    TSAN_OPTIONS+=":suppressions=$PWD/tests/tsan.supp"
    # What an uninstrumented library copies or allocates is no evidence: gRPC hands memory over
    # with atomics that the sanitizer does not see.
    TSAN_OPTIONS+=":ignore_noninstrumented_modules=1"
}

# ---- stages --------------------------------------------------------------------------------------

begin_stage() { # name
    stage_number=$((stage_number + 1))
    stage_name=$1
    stage_start=$EPOCHREALTIME
    stage_log=build/logs/${stage_name// /_}.log
    : >"$stage_log"
    say "[$stage_number/$stage_count] $stage_name"
}

end_stage() { # what happened
    say "    $1  ($(seconds_since "$stage_start") s)"
}

# Counts a failure that is not a single test's: a build, a crash outside any test.
fail_stage() { # what happened
    failed=$((failed + 1))
    failures+=("$stage_name: $1 (see $stage_log)")
    tail -n 40 "$stage_log" >&2
    end_stage "FAILED: $1"
}

# ninja prints a line for each step; on a terminal all are shown in place, else every tenth part.
show_progress() {
    if [[ -t 2 ]]; then
        awk '{ print >> log_file } /^\[[0-9]+\/[0-9]+\]/ { printf "\r\033[K    %.90s", $0 > "/dev/stderr" }
            END { printf "\r\033[K" > "/dev/stderr" }' log_file="$stage_log"
    else
        awk '{ print >> log_file } /^\[[0-9]+\/[0-9]+\]/ {
                split(substr($1, 2), step, "/"); part = int(10 * step[1] / step[2])
                if (part != last && step[2] > 20) printf "    built %d%%\n", 10 * part > "/dev/stderr"
                last = part }' log_file="$stage_log"
    fi
}

# ---- building ------------------------------------------------------------------------------------

# Counts as one failure if it does not work. Without jemalloc: valgrind must see every allocation.
build_with_gcc() {
    if ! configure debug gcc -Djemalloc=false >>"$stage_log" 2>&1; then
        fail_stage "configuring build/debug failed"
        return 1
    fi
    if ! ninja -C build/debug 2>&1 | show_progress; then
        fail_stage "building build/debug failed"
        return 1
    fi
}

declare -A builds # the process of each build in the background, by name

# At the lowest priority: it gets the time that tests leave while they wait.
begin_build() { # name, ninja's target, meson options...
    local name=$1 target=$2
    shift 2
    (
        renice -n 19 -p "$BASHPID" &&
            configure "$name" clang "${clang_options[@]}" "$@" &&
            exec ninja -C "build/$name" -j "$(nproc)" "$target"
    ) >"build/logs/build_$name.log" 2>&1 </dev/null &
    builds[$name]=$!
}

begin_clang_builds() {
    local sanitized=(-Doptimization=1 -Db_lundef=false -Djemalloc=false)
    trap end_builds EXIT
    begin_build clang all # as shipped, with jemalloc
    begin_build asan meson-test-prereq "${sanitized[@]}" -Db_sanitize=address,undefined
    begin_build tsan meson-test-prereq "${sanitized[@]}" -Db_sanitize=thread
}

# For a run that is interrupted.
end_builds() {
    local pid
    for pid in $(jobs -pr); do
        kill "$pid" 2>/dev/null || true # it has just ended by itself
    done
}

# Counts as one failure if the build has not worked.
await_build() { # name
    local code=0
    wait "${builds[$1]}" || code=$?
    cat "build/logs/build_$1.log" >>"$stage_log"
    if [[ $code -ne 0 ]]; then
        fail_stage "building build/$1 failed"
        return 1
    fi
    say "    built  ($(seconds_since "$stage_start") s)"
}

# ---- counting ------------------------------------------------------------------------------------

# Reads what meson recorded and prints "passed failed skipped", then a line for each failed test.
# A Criterion program counts as its tests, any other program as one test.
count_results() { # the JSON record
    /usr/bin/python3 - "$1" <<'PYTHON'
import json, re, sys


def leaking_tests(output):
    """The name of each test whose process left memory behind, from the stacks of the reports."""
    names = []
    for report in output.split("ERROR: LeakSanitizer")[1:]:
        found = re.search(r" in (\w+)_impl ", report.split("SUMMARY:")[0])
        names.append(found.group(1) if found else "a test")
    return names


passed = failed = skipped = 0
notes = []
for line in open(sys.argv[1], encoding="utf-8", errors="replace"):
    test = json.loads(line)
    output = (test.get("stdout") or "") + (test.get("stderr") or "")
    output = re.sub(r"\x1b\[[0-9;]*m", "", output)
    summary = re.search(r"Synthesis: Tested: (\d+) \| Passing: (\d+) \| Failing: (\d+)", output)
    if summary:
        tested, passing, failing = map(int, summary.groups())
        passed, failed = passed + passing, failed + failing
        skipped += max(0, tested - passing - failing)
        notes += re.findall(r"^\[FAIL\] ([^\s:]+(?:::[^\s:]+)?)", output, re.MULTILINE)
        # Leaks are found when a test's process ends, after Criterion has counted it as passed.
        leaks = leaking_tests(output)
        moved = min(passing, len(leaks))
        passed, failed, failing = passed - moved, failed + moved, failing + moved
        notes += [f"{name} leaks memory" for name in leaks]
        if failing == 0 and test["result"] != "OK":
            failed += 1
            notes.append(f"{test['name']}: {test['result']} although every test passed")
    elif test["result"] == "SKIP":
        skipped += 1
    elif test["result"] == "OK":
        passed += 1
    else:
        failed += 1
        notes.append(f"{test['name']}: {test['result']}, exit code {test['returncode']}")
print(passed, failed, skipped)
print("\n".join(dict.fromkeys(notes)))
PYTHON
}

# Adds what one run of meson test recorded, or one failure if it recorded nothing readable.
add_results() { # the record without its suffix, exit code of meson
    local results counts notes p f s note
    if ! results=$(count_results "$1.json" 2>>"$stage_log"); then
        stage_failed=$((stage_failed + 1))
        failures+=("$stage_name: no readable results in $1.json (see $stage_log)")
        return
    fi
    counts=${results%%$'\n'*} notes=${results#"$counts"}
    read -r p f s <<<"$counts"
    if [[ $2 -ne 0 && $f -eq 0 ]]; then
        f=1 notes+=$'\n'"meson test ended with exit code $2"
    fi
    stage_passed=$((stage_passed + p)) stage_failed=$((stage_failed + f)) stage_skipped=$((stage_skipped + s))
    while IFS= read -r note; do
        [[ -z $note ]] || failures+=("$stage_name: $note (see $1.txt)")
    done <<<"$notes"
}

meson_test() { # build name, name of the record, meson arguments...
    local name=$1 record=build/$1/meson-logs/$2 code=0
    local logbase=$2
    shift 2
    rm -f "$record".*
    meson test -C "build/$name" --no-rebuild --print-errorlogs --logbase "$logbase" "$@" \
        >>"$stage_log" 2>&1 </dev/null || code=$?
    [[ -f $record.json || $code -ne 0 ]] || return 0 # none were selected
    add_results "$record" "$code"
}

# The unit tests of build/NAME: Criterion programs, of which a filter selects tests, then all others,
# of which it selects by their names.
run_unit_tests() { # build name
    stage_passed=0 stage_failed=0 stage_skipped=0
    if [[ -z $filter ]]; then
        meson_test "$1" unit
    else
        local other
        mapfile -t other < <(meson test -C "build/$1" --list --suite program 2>/dev/null | sed 's/.* //' | grep -F -- "$filter")
        meson_test "$1" unit --no-suite program --test-args="--filter=*$filter*"
        [[ ${#other[@]} -eq 0 ]] || meson_test "$1" programs "${other[@]}"
    fi
    finish_tests
}

finish_tests() {
    passed=$((passed + stage_passed)) failed=$((failed + stage_failed)) skipped=$((skipped + stage_skipped))
    [[ $stage_failed -eq 0 ]] || tail -n 60 "$stage_log" >&2
    end_stage "$stage_passed passed, $stage_failed failed, $stage_skipped skipped"
}

# ---- clusters of real processes ------------------------------------------------------------------

# Cluster tests mostly wait: two for each processor keep it busy.
cluster_jobs=$(($(nproc) < 8 ? 2 * $(nproc) : 16))

cluster_tests() {
    local file
    for file in tests/models/*_test* tests/cluster/*_test* build/debug/tests/cluster/*_test*; do
        [[ -f $file && -x $file && $file == *"$filter"* ]] && echo "$file"
    done
    return 0
}

run_cluster_tests() {
    stage_passed=0 stage_failed=0 stage_skipped=0
    local files code seconds file log
    mapfile -t files < <(cluster_tests)
    export FLOTILLA_BIN=$PWD/build/debug/cmd/flotilla
    if [[ ! -x $FLOTILLA_BIN && ${#files[@]} -gt 0 ]]; then
        fail_stage "there is no $FLOTILLA_BIN to test"
        return
    fi
    if ! tests/dev/side_by_side.py --jobs "$cluster_jobs" --logs build/logs/cluster "${files[@]}" \
        >build/logs/cluster_results.tsv; then
        fail_stage "tests/dev/side_by_side.py has not run all tests"
        return
    fi
    while IFS=$'\t' read -r code seconds file log; do
        case $code in
        0) stage_passed=$((stage_passed + 1)) ;;
        77) stage_skipped=$((stage_skipped + 1)) ;;
        *)
            stage_failed=$((stage_failed + 1))
            failures+=("$file: exit code $code after $seconds s (see $log)")
            tail -v -n 60 "$log" >&2
            ;;
        esac
    done <build/logs/cluster_results.tsv
    finish_tests
}

# ---- the whole -----------------------------------------------------------------------------------

report() { # start of all
    local failure
    for failure in "${failures[@]}"; do
        say "FAILED $failure"
    done
    if [[ $passed -eq 0 && $failed -eq 0 ]]; then
        say "FAILED no test ran"
    fi
    echo "{\"passed\":$passed,\"failed\":$failed,\"skipped\":$skipped,\"wall_s\":$(seconds_since "$1")}"
    echo "$passed passed, $failed failed"
    [[ $failed -eq 0 && $passed -gt 0 ]]
}

run_tests() {
    local quick=false serial=false start=$EPOCHREALTIME
    while [[ $# -gt 0 ]]; do
        case $1 in
        --quick) quick=true ;;
        --serial) serial=true cluster_jobs=1 ;;
        --filter)
            [[ $# -ge 2 ]] || die "test: --filter needs a text"
            filter=$2
            shift
            ;;
        --filter=*) filter=${1#*=} ;;
        *) die "test: unknown option '$1'; see ./dev test --help" ;;
        esac
        shift
    done
    mkdir -p build/logs
    sanitizer_environment
    stage_count=5
    [[ $quick == false ]] || stage_count=1

    begin_stage "gcc"
    local have_debug=true
    build_with_gcc || have_debug=false
    [[ $quick == true || $serial == true ]] || begin_clang_builds
    [[ $have_debug == false ]] || run_unit_tests debug
    if [[ $quick == true ]]; then
        report "$start"
        return
    fi

    begin_stage "clusters of real processes"
    if [[ $have_debug == true ]]; then
        run_cluster_tests
    else
        fail_stage "there is nothing to test: the gcc build failed"
    fi

    begin_stage "clang"
    [[ $serial == false ]] || begin_clang_builds
    if await_build clang; then run_unit_tests clang; fi

    begin_stage "address and undefined-behaviour sanitizers"
    if await_build asan; then run_unit_tests asan; fi

    begin_stage "thread sanitizer"
    if await_build tsan; then run_unit_tests tsan; fi
    report "$start"
}

command_help() {
    cat <<'TEXT'
./dev test [--quick] [--serial] [--filter TEXT]

Builds with gcc, runs the unit tests, then the tests of real clusters, side by side. Meanwhile clang
builds three times: the unit tests run again with it, under the address and undefined-behaviour
sanitizers, and under the thread sanitizer. Ends with a line of JSON and a line of text.

    --quick          the gcc build and its unit tests only
    --serial         one cluster test at a time, and no build beside them: for a busy machine
    --filter TEXT    only tests whose name (suite/test, or file) contains TEXT

Logs of every stage are in build/logs/. Exit code 0 only if at least one test ran and none failed.
TEXT
}

command_run() {
    need "$packages_build $packages_test"
    need_program_of prometheus promtool
    run_tests "$@"
}
