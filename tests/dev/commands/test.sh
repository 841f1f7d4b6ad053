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

# ---- unit tests ----------------------------------------------------------------------------------

# Leaves meson's record, and its exit code beside it, for count_unit_tests.
meson_test() { # build name, name of the record, meson arguments...
    local name=$1 logbase=$2 code=0
    shift 2
    meson test -C "build/$name" --no-rebuild --print-errorlogs --logbase "$logbase" "$@" || code=$?
    echo "$code" >"build/$name/meson-logs/$logbase.code"
}

# The unit tests of build/NAME: Criterion programs, of which a filter selects tests, then all others,
# of which it selects by their names.
run_unit_tests() { # build name
    local other
    rm -f "build/$1"/meson-logs/{unit,programs}.*
    if [[ -z $filter ]]; then
        meson_test "$1" unit
        return
    fi
    mapfile -t other < <(meson test -C "build/$1" --list --suite program 2>/dev/null | sed 's/.* //' | grep -F -- "$filter")
    meson_test "$1" unit --no-suite program --test-args="--filter=*$filter*"
    [[ ${#other[@]} -eq 0 ]] || meson_test "$1" programs "${other[@]}"
}

count_unit_tests() { # build name
    local file code
    stage_passed=0 stage_failed=0 stage_skipped=0
    for file in "build/$1"/meson-logs/*.code; do
        code=$(cat "$file")
        [[ -f ${file%.code}.json || $code -ne 0 ]] || continue # none were selected
        add_results "${file%.code}" "$code"
    done
    finish_tests
}

finish_tests() {
    passed=$((passed + stage_passed)) failed=$((failed + stage_failed)) skipped=$((skipped + stage_skipped))
    [[ $stage_failed -eq 0 ]] || tail -n 60 "$stage_log" >&2
    end_stage "$stage_passed passed, $stage_failed failed, $stage_skipped skipped"
}

# ---- sanitizers ----------------------------------------------------------------------------------

# Tables of lines are enough for a report. A finding ends the process anyway, and a compiler that
# knows it makes less code.
sanitizer_options=("-Dc_args=-g1 -fno-sanitize-recover=all" -Dc_link_args=-fuse-ld=lld -Doptimization=1
    -Db_lundef=false -Djemalloc=false)
declare -A sanitizer_jobs # the process group of each, by the name of its build

# Builds with clang and tests, in the background: in the time that cluster tests leave as they wait.
begin_sanitizer() { # build name, sanitizers, ninja's target
    trap end_sanitizers EXIT
    set -m # a process group of its own, which can be ended as one
    (
        renice -n 5 -p "$BASHPID" &&
            configure "$1" clang "${sanitizer_options[@]}" "-Db_sanitize=$2" &&
            ninja -C "build/$1" -j "$(nproc)" "$3" &&
            run_unit_tests "$1"
    ) >"build/logs/$1.log" 2>&1 </dev/null &
    sanitizer_jobs[$1]=$!
    set +m
}

# This one builds everything, so that clang's warnings are heard on every file.
begin_asan() { begin_sanitizer asan address,undefined all; }
begin_tsan() { begin_sanitizer tsan thread meson-test-prereq; }

# For a run that is interrupted.
end_sanitizers() {
    local pid
    for pid in $(jobs -pr); do
        kill -- "-$pid" 2>/dev/null || true # it has just ended by itself
    done
}

await_sanitizer() { # build name
    local code=0 waited_s=0
    while kill -0 "${sanitizer_jobs[$1]}" 2>/dev/null; do
        sleep 1
        ((++waited_s % 30 > 0)) || say "    $(tail -n 1 "build/logs/$1.log" | cut -c 1-90)"
    done
    wait "${sanitizer_jobs[$1]}" || code=$?
    cat "build/logs/$1.log" >>"$stage_log"
    if [[ $code -eq 0 ]]; then
        count_unit_tests "$1"
    else
        fail_stage "building build/$1 failed"
    fi
}

# ---- clusters of real processes ------------------------------------------------------------------

# Cluster tests mostly wait: two for each processor keep it busy.
cluster_jobs=$(($(nproc) < 8 ? 2 * $(nproc) : 16))

clusters_secure=${FLOTILLA_TEST_SECURE:-0}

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
    if ! FLOTILLA_TEST_SECURE=$clusters_secure tests/dev/side_by_side.py --jobs "$cluster_jobs" \
        --logs build/logs/cluster "${files[@]}" >build/logs/cluster_results.tsv; then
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
        --secure) clusters_secure=1 ;;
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
    stage_count=4
    [[ $quick == false ]] || stage_count=1

    begin_stage "gcc"
    local have_debug=true
    build_with_gcc || have_debug=false
    if [[ $have_debug == true ]]; then
        run_unit_tests debug >>"$stage_log" 2>&1 </dev/null
        count_unit_tests debug
    fi
    if [[ $quick == true ]]; then
        report "$start"
        return
    fi

    begin_stage "clusters of real processes"
    [[ $serial == true ]] || { begin_asan && begin_tsan; }
    if [[ $have_debug == true ]]; then
        run_cluster_tests
    else
        fail_stage "there is nothing to test: the gcc build failed"
    fi

    begin_stage "address and undefined-behaviour sanitizers"
    [[ $serial == false ]] || begin_asan
    await_sanitizer asan

    begin_stage "thread sanitizer"
    [[ $serial == false ]] || begin_tsan
    await_sanitizer tsan
    report "$start"
}

command_help() {
    cat <<'TEXT'
./dev test [--quick] [--serial] [--secure] [--filter TEXT]

Builds with gcc, runs the unit tests, then the tests of real clusters, side by side. Meanwhile clang
builds twice, and the unit tests run again: all under the address and undefined-behaviour sanitizers,
and those with threads under the thread sanitizer. Ends with a line of JSON and a line of text.

    --quick          the gcc build and its unit tests only
    --serial         one cluster test at a time, and nothing beside it: for a busy machine
    --secure         clusters use TLS, unless their test is about plaintext
    --filter TEXT    only tests whose name (suite/test, or file) contains TEXT

Logs of every stage are in build/logs/. Exit code 0 only if at least one test ran and none failed.
TEXT
}

command_run() {
    need "$packages_build $packages_test"
    need_program_of prometheus promtool
    run_tests "$@"
}
