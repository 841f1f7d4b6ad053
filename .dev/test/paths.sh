# Builds and runs only the tests that belong to some files or folders.
# shellcheck shell=bash disable=SC2154 # ./dev and its command set the shared variables

# Sets $chosen_units and $usual_tests. Only meson knows the programs, so it must be up to date.
choose_by_paths() { # paths...
    local chosen
    build "$tested_build" "configure_$tested_build" build.ninja
    chosen=$(.dev/tests_of.py "build/$tested_build" "$@") || exit
    mapfile -t chosen_units < <(sed -n 's/^unit\t//p' <<<"$chosen")
    mapfile -t usual_tests < <([[ $quick == true ]] || sed -n 's/^cluster\t//p' <<<"$chosen")
}

build_chosen() {
    local targets=()
    mapfile -t targets < <(printf '%s\n' "${chosen_units[@]}" | cut -f 3 | tr ' ' '\n' | sort -u | grep .)
    [[ ${#usual_tests[@]} -eq 0 ]] || targets+=("${cluster_programs[@]}")
    [[ ${#targets[@]} -eq 0 ]] || ninja -C "build/$tested_build" "${targets[@]}" | show_progress "$tested_build"
}

# Each program has a filter of its own, so those that have one run one after the other.
run_chosen_units() {
    local line name pattern whole=() code=0
    for line in "${chosen_units[@]}"; do
        IFS=$'\t' read -r name pattern _ <<<"$line"
        if [[ $pattern == - ]]; then
            whole+=("$name")
        else
            meson_test "$tested_build" --timeout-multiplier 3 "--test-args=--filter='$pattern'" "$name" || code=$?
        fi
    done
    [[ ${#whole[@]} -eq 0 ]] || meson_test "$tested_build" --timeout-multiplier 3 "${whole[@]}" || code=$?
    return "$code"
}

run_chosen_stages() {
    stage build_release build_chosen
    has_passed build_release || return 0
    [[ ${#chosen_units[@]} -eq 0 ]] || stage unit_release run_chosen_units
    [[ ${#usual_tests[@]} -eq 0 ]] || usual_clusters
}
