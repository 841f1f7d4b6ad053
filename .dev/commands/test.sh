# ./dev test: build everything and run all tests
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

passed=0 failed=0 skipped=0
stage_number=0 stage_count=0 stage_name="" stage_start=0 stage_log=""
failures=() # the text of each
filter=""

# Errors a sanitizer finds end the process at once, with an exit code that no test expects.
sanitizer_environment() {
    export ASAN_OPTIONS="detect_leaks=1:detect_stack_use_after_return=1:exitcode=99"
    # Memory that a process touches for the first time is most of what a short test costs.
    ASAN_OPTIONS+=":max_uar_stack_size_log=16:quarantine_size_mb=32"
    export UBSAN_OPTIONS="halt_on_error=1:print_stacktrace=1:exitcode=99"
    # Some tests fork although the engine has threads; the children only open it again.
    export TSAN_OPTIONS="halt_on_error=1:second_deadlock_stack=1:die_after_fork=0:exitcode=99"
    TSAN_OPTIONS+=":suppressions='$PWD/tests/tsan.supp'"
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

# Counts as one failure if it does not work.
build_with_gcc() {
    if ! configure_debug >>"$stage_log" 2>&1; then
        fail_stage "configuring build/debug failed"
        return 1
    fi
    if ! ninja -C build/debug 2>&1 | show_progress; then
        fail_stage "building build/debug failed"
        return 1
    fi
    touch build/logs/debug.built
    end_stage "built"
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
    local name=$1 logbase=$2 code=0 record
    shift 2
    meson test -C "build/$name" --no-rebuild --print-errorlogs --logbase "$logbase" "$@" || code=$?
    for record in "build/$name/meson-logs/$logbase"-*; do # meson adds the name of a wrapper
        [[ ! -f $record ]] || mv "$record" "${record%-*}.${record##*.}"
    done
    echo "$code" >"build/$name/meson-logs/$logbase.code"
}

# Tests of real connections. They mostly wait, and fail if they get no processor for seconds.
run_realtime_tests() { # build name
    meson_test "$1" realtime --suite realtime ${filter:+"--test-args=--filter=*$filter*"}
}

# All others, with the processor time that is left. A filter selects the tests of Criterion's
# programs, and other programs by their names.
run_computing_tests() { # build name
    local -x CRITERION_JOBS=1
    local other options=(--num-processes "$(nproc)" --timeout-multiplier 3
        --wrapper "'$root/.dev/with_low_priority.sh'")
    if [[ -z $filter ]]; then
        meson_test "$1" unit "${options[@]}" --no-suite realtime
        return
    fi
    mapfile -t other < <(meson test -C "build/$1" --list --suite program 2>/dev/null | sed 's/.* //' | grep -F -- "$filter")
    meson_test "$1" unit "${options[@]}" --no-suite realtime --no-suite program --test-args="--filter=*$filter*"
    [[ ${#other[@]} -eq 0 ]] || meson_test "$1" programs "${options[@]}" "${other[@]}"
}

is_built() { # build name
    [[ -f build/logs/$1.built ]]
}

# For each of the builds that exists, one after the other.
run_unit_tests() { # realtime or computing, build names...
    local name
    for name in "${@:2}"; do
        ! is_built "$name" || "run_$1_tests" "$name" >>"build/logs/$name.log" 2>&1 </dev/null
    done
}

count_unit_tests() { # build name
    local file code
    stage_passed=0 stage_failed=0 stage_skipped=0
    cat "build/logs/$1.log" >>"$stage_log"
    if ! is_built "$1"; then
        fail_stage "building build/$1 failed"
        return
    fi
    for file in "build/$1"/meson-logs/{realtime,unit}.code; do
        [[ -f $file ]] || { fail_stage "there is no $file: its tests did not finish" && return; }
    done
    for file in "build/$1"/meson-logs/*.code; do
        code=$(cat "$file")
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

build_with_sanitizer() { # build name, sanitizers, ninja's target
    configure "$1" clang "${sanitizer_options[@]}" "-Db_sanitize=$2" &&
        nice -n 5 ninja -C "build/$1" -j "$(nproc)" "$3" &&
        touch "build/logs/$1.built"
} >>"build/logs/$1.log" 2>&1 </dev/null

# One that fails is counted with its tests. The first builds everything, so that clang's warnings
# are heard on every file.
build_with_sanitizers() {
    build_with_sanitizer asan address,undefined all || true
    build_with_sanitizer tsan thread meson-test-prereq || true
}

# ---- in the background ---------------------------------------------------------------------------

# Tests that wait run beside those that compute, so that no processor stands idle.
unit_tests_side_by_side() {
    run_unit_tests realtime debug &
    build_with_sanitizers
    run_unit_tests realtime asan tsan &
    run_unit_tests computing debug tsan &
    run_unit_tests computing asan
    wait
}

unit_tests_in_turn() {
    local name
    build_with_sanitizers
    for name in debug asan tsan; do
        run_unit_tests computing "$name"
        run_unit_tests realtime "$name"
    done
}

unit_tests_of_gcc() {
    run_unit_tests realtime debug &
    run_unit_tests computing debug
    wait
}

begin_in_background() { # function
    trap end_background EXIT
    set -m # a process group of its own, which can be ended as one
    "$1" &
    background_job=$!
    set +m
}

# For a run that is interrupted.
end_background() {
    local pid
    for pid in $(jobs -pr); do
        kill -- "-$pid" 2>/dev/null || true # it has just ended by itself
    done
}

await_background() {
    local waited_s=0 newest
    while kill -0 "$background_job" 2>/dev/null; do
        sleep 1
        ((++waited_s % 30 == 0)) || continue
        # shellcheck disable=SC2012 # the names are ours
        newest=$(ls -t build/logs/{debug,asan,tsan}.log | head -n 1)
        say "    $(basename "$newest" .log): $(tail -n 1 "$newest" | cut -c 1-80)"
    done
    wait "$background_job" || true # what it has not recorded is counted as a failure
}

# ---- clusters of real processes ------------------------------------------------------------------

# Cluster tests mostly wait: two for each processor keep it busy.
cluster_jobs=$(($(nproc) < 8 ? 2 * $(nproc) : 16))

clusters_secure=${FLOTILLA_TEST_SECURE:-0}
# Tests that are not about security, and that --ci runs a second time with TLS.
also_with_tls=(admin bindings catch_up drain export outage relay transactions watch)

cluster_tests() {
    local file
    for file in tests/models/*_test* tests/cluster/*/*_test*; do
        [[ -f $file && -x $file && $file == *"$filter"* ]] && echo "$file"
    done
    return 0
}

# Why a test failed, in a few lines: the end of its first traceback, or else of its log. Of the
# servers' lines ("NAME | ...") only the last one is kept, and only if the error quotes it.
last_words() { # log
    awk 'raised && /^($|Traceback |[=-]+$)/ { exit }
        /^Traceback / { count = 0; traced = 1; next }
        /^[[:alnum:]_-]+ \| / { if (raised) quoted = $0; next }
        /^[ ^~]*$/ { next }
        raised && ++continued > 2 { next }
        { lines[count++] = $0; if (traced && /^[^ ]/) raised = 1 }
        END {
            if (quoted != "") lines[count++] = quoted
            for (i = count > 8 ? count - 8 : 0; i < count; i++) printf "    %.240s\n", lines[i]
        }' "$1"
}

run_cluster_tests() { # whether with TLS, the directory of the logs, only these names...
    stage_passed=0 stage_failed=0 stage_skipped=0
    local files code seconds file log secure=$1 logs=$2 names=${*:3}
    mapfile -t files < <(cluster_tests | grep -E "${names:+/(${names// /|})_test\.py$}")
    cluster_test_environment
    if [[ ! -x $FLOTILLA_BIN && ${#files[@]} -gt 0 ]]; then
        fail_stage "there is no $FLOTILLA_BIN to test"
        return
    fi
    if ! FLOTILLA_TEST_SECURE=$secure .dev/side_by_side.py --jobs "$cluster_jobs" \
        --logs "$logs" "${files[@]}" >"${logs}_results.tsv"; then
        fail_stage ".dev/side_by_side.py has not run all tests"
        return
    fi
    while IFS=$'\t' read -r code seconds file log; do
        case $code in
        0) stage_passed=$((stage_passed + 1)) ;;
        77) stage_skipped=$((stage_skipped + 1)) ;;
        *)
            stage_failed=$((stage_failed + 1))
            failures+=("$file: exit code $code after $seconds s (see $log)"$'\n'"$(last_words "$log")")
            tail -v -n 60 "$log" >&2
            ;;
        esac
    done <"${logs}_results.tsv"
    finish_tests
}

# ---- linters -------------------------------------------------------------------------------------

run_linters() {
    local code=0
    tests/layering.sh >>"$stage_log" 2>&1 || code=$?
    .dev/lint_new.py build/debug >>"$stage_log" 2>&1 || code=$?
    if [[ $code -ne 0 ]]; then
        fail_stage "there are findings"
        return
    fi
    passed=$((passed + 1))
    end_stage "$(tail -n 1 "$stage_log")"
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

run_quick_stages() {
    stage_count=2
    begin_stage "build with gcc"
    build_with_gcc || return 0
    begin_stage "unit tests with gcc"
    begin_in_background unit_tests_of_gcc
    await_background
    count_unit_tests debug
}

run_all_stages() { # whether nothing runs beside anything else, whether with the stages of --ci
    stage_count=6
    [[ $2 == false ]] || stage_count=8
    begin_stage "build with gcc"
    build_with_gcc || return 0

    if [[ $2 == true ]]; then
        begin_stage "layering, and linters on new files"
        run_linters
        begin_stage "some clusters with TLS"
        run_cluster_tests 1 build/logs/cluster_tls "${also_with_tls[@]}"
    fi

    begin_stage "clusters of real processes"
    [[ $1 == true ]] || begin_in_background unit_tests_side_by_side
    run_cluster_tests "$clusters_secure" build/logs/cluster

    begin_stage "unit tests of all three builds"
    [[ $1 == false ]] || begin_in_background unit_tests_in_turn
    await_background
    end_stage "ended"

    begin_stage "results with gcc"
    count_unit_tests debug

    begin_stage "results under the address and undefined-behaviour sanitizers"
    count_unit_tests asan

    begin_stage "results under the thread sanitizer"
    count_unit_tests tsan
}

run_tests() {
    local quick=false serial=false ci=false start=$EPOCHREALTIME
    while [[ $# -gt 0 ]]; do
        case $1 in
        --quick) quick=true ;;
        --serial) serial=true cluster_jobs=1 ;;
        --ci) serial=true cluster_jobs=1 ci=true ;;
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
    [[ $ci == false ]] || need "$packages_lint_new"
    mkdir -p build/logs
    rm -f build/logs/*.built build/{debug,asan,tsan}/meson-logs/{realtime,unit,programs}.*
    truncate --size 0 build/logs/{debug,asan,tsan}.log
    sanitizer_environment
    if [[ $quick == true ]]; then
        run_quick_stages
    else
        run_all_stages "$serial" "$ci"
    fi
    report "$start"
}

command_help() {
    cat <<'TEXT'
./dev test [--quick] [--serial] [--ci] [--secure] [--filter TEXT]

Builds with gcc and runs the tests of real clusters, side by side. Meanwhile clang builds twice, and
the unit tests run three times: as gcc built them, under the address and undefined-behaviour
sanitizers, and those with threads under the thread sanitizer. Ends with a line of JSON and a line
of text.

    --quick          the gcc build and its unit tests only
    --serial         one cluster test at a time, and nothing beside it: for a busy machine
    --ci             --serial, and also ./dev lint --new and some of the cluster tests with TLS
    --secure         clusters use TLS, unless their test is about plaintext
    --filter TEXT    only tests whose name (suite/test, or file) contains TEXT

Logs of every stage are in build/logs/. Exit code 0 only if at least one test ran and none failed.
TEXT
}

command_run() {
    need "$packages_build $packages_test"
    need_program_of "$package_promtool" promtool
    need_program_of etcd-server etcd
    want_from_conda_forge minio minio minio-server
    build_node_client
    run_tests "$@"
}
