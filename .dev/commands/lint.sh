# ./dev lint: run the static checks
# shellcheck shell=bash disable=SC2154 # ./dev and common.sh set the shared variables

shell_files() {
    local file
    echo dev
    echo .ci/run
    while IFS= read -r file; do
        # Some scripts have no suffix; what counts is the first line.
        if [[ $file == *.sh || $(head -c 64 "$file" | head -n 1 | tr -d '\0') =~ ^#!.*(bash|/sh) ]]; then
            echo "$file"
        fi
    done < <(find .dev tests \( -name '*.sh' -o -type f -perm -u+x ! -name '*.py' \) | sort -u)
}

# Runs one check; its findings go to standard error and are counted by the pattern.
findings=0
lint_step() { # name, pattern of a finding, command...
    local name=$1 pattern=$2 start=$EPOCHREALTIME log=build/logs/lint_$1.log code=0
    shift 2
    "$@" >"$log" 2>&1 </dev/null || code=$?
    findings=$(grep -Ec -- "$pattern" "$log" || true)
    if [[ $code -ne 0 && $findings -eq 0 ]]; then
        findings=1 # it failed in a way of its own
    fi
    [[ $findings -eq 0 ]] || grep -v '^[0-9]* warnings\|^Suppressed \|^Use -header' "$log" | tail -n 200 >&2
    say "    $name: $findings findings  ($(seconds_since "$start") s)"
}

# The suppressed kinds are wrong here: cppcheck 2.10 neither knows that a failed ASSERT does not return (the two
# "redundant condition" kinds) nor that an initialiser of one member of a struct zeroes the others.
cppcheck_all() {
    cppcheck --quiet --std=c11 --enable=warning,performance,portability --inline-suppr \
        --suppress=nullPointerRedundantCheck --suppress=arrayIndexOutOfBoundsCond --suppress=legacyUninitvar \
        --suppress=missingInclude --suppress=unmatchedSuppression --error-exitcode=1 -j "$(nproc)" \
        --template='{file}:{line}: {severity}: {message} [{id}]' -D__x86_64__ -D__linux__ \
        -I . base raft storage txn range router leases placement rpc layers clients bench program server cmd
}

shellcheck_all() {
    local files
    mapfile -t files < <(shell_files)
    shellcheck -x --format=gcc "${files[@]}"
}

# In a subshell: a build that fails is a finding, and the other checks go on.
hardening_all() (
    local library=clients/c/libflotilla.so.1.0.0
    build_release cmd/flotilla "$library" && .dev/hardening.sh build/release &&
        tests/clients/c/symbols.py "build/release/$library" "$flotilla"
)

lint_new_files() ( # options of lint_new.py...
    build_release
    build_node_client
    .dev/lint_new.py build/release "$@"
)

run_lint() {
    if [[ $* == --new ]]; then
        lint_new_files
        return
    fi
    if [[ $* == --changed ]]; then
        lint_new_files --changed
        return
    fi
    [[ $# -eq 0 ]] || die "lint: unknown option '$1'; see ./dev lint --help"
    local start=$EPOCHREALTIME tidy cpp shell layering mutations prose links manual hardening new total
    local lint_build_failed=0
    mkdir -p build/logs
    say "Static checks"
    lint_step layering '^[^ ]*: ' tests/layering.sh
    layering=$findings
    lint_step mutations '^mutation: ' tests/mutations/mutate.py --verify
    mutations=$findings
    lint_step prose '^prose: ' .dev/prose.py
    prose=$findings
    lint_step links '^link: ' .dev/links.py
    links=$findings
    lint_step manual '^manual: ' .dev/manual.py
    manual=$findings
    lint_step shellcheck ': (error|warning|note): ' shellcheck_all
    shell=$findings
    lint_step cppcheck ': (error|warning|performance|portability): ' cppcheck_all
    cpp=$findings
    lint_step hardening '^hardening: ' hardening_all
    hardening=$findings
    # Generated sources must exist before a file that includes them can be read.
    { configure clang clang -Dc_args=-g1 -Dc_link_args=-fuse-ld=lld && ninja -C build/clang; } >build/logs/lint_build.log 2>&1 </dev/null ||
        lint_build_failed=1
    lint_step clang-tidy ': (error|warning): ' .dev/tidy.py build/clang
    tidy=$findings
    if [[ $lint_build_failed -ne 0 ]]; then
        say "    the clang build failed, so some files could not be judged: see build/logs/lint_build.log"
    fi
    lint_step new_files '^lint: ' lint_new_files
    new=$findings
    total=$((layering + mutations + prose + links + manual + hardening + shell + cpp + tidy + new + lint_build_failed))
    echo "{\"layering\":$layering,\"mutations\":$mutations,\"prose\":$prose,\"links\":$links,\"manual\":$manual,\"hardening\":$hardening,\"shellcheck\":$shell,\"cppcheck\":$cpp,\"clang_tidy\":$tidy,\"new_files\":$new,\"wall_s\":$(seconds_since "$start")}"
    [[ $total -eq 0 ]]
}

command_help() {
    cat <<'TEXT'
./dev lint [--new | --changed]

With --new it checks the layering, the links, the manual and the patches of tests/mutations. It runs
clang-tidy, flake8, eslint, shellcheck, go vet, mypy and tsc on the files newer than release
747247ff. With --changed it reads only those of them that have gained code since the commit LINTED
of .dev/lint_new.py, as continuous integration does.

Without an option it does all that --new does, and runs clang-tidy, cppcheck and shellcheck on the
whole tree. Markdown must keep to 100 columns. Its links, and the paths that code and documents
cite, must exist. The manual must name only commands and flags that exist. Builds the release binary
and checks its hardening, and that of the systemd units. Fails on any finding. clang-tidy reads only
files that have changed since it found them clean; remove ~/.cache/flotilla/tidy to read all.
TEXT
}

command_run() {
    need "$packages_build $packages_lint"
    run_lint "$@"
}
