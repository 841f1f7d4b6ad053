"""The scenario `own-tests`: the last release's own tests of clients and commands run, unchanged,
against this tree's program and clients."""

import dataclasses
import os
import pathlib
import re
import shutil
import subprocess
from collections.abc import Iterator
from typing import Any

import cluster

RELEASE = "48799125"
ROOT = pathlib.Path(cluster.ROOT)
BUILD = pathlib.Path(cluster.BIN).parents[1]
TREE = ROOT / "build/upgrade-test" / RELEASE / "tree"
LOGS = ROOT / "build/logs/own-tests"
PATTERNS = ("clients/*", "commands/*", "ledger/shell", "leases/payments")
# The tests also run the release's examples, and the programs in its manual.
RELEASED = ("tests", "bench", "examples", "docs", "README.md", "clients/go/*_test.go")
C_PROGRAMS = {"examples/transfer": ["transfer.c"], "tests/clients/c/driver": ["driver.c"],
              "tests/clients/c/cards": ["cards.c"], "tests/clients/c/fields": ["fields.c"],
              "tests/clients/c/calls": ["accounts.c", "calls.c", "idempotency.c", "leases.c",
                                        "ledger.c", "transactions.c"]}
# A test may run a whole suite in another language, so this finds the failures of Criterion,
# unittest, Node and Go.
FAILED_CASE = re.compile(r"\[FAIL\] [\w.]+::(\w+)|^(?:FAIL|ERROR): (\w+) \(|not ok \d+ - (.+)"
                         r"|--- FAIL: (\w+)", re.MULTILINE)


@dataclasses.dataclass(frozen=True)
class Excuse:
    """Cases of one test that must fail. All its other cases must still pass."""

    test: str
    cases: tuple[str, ...]
    reason: str


NOT_RUN = {
    "tests/cluster/clients/generator_test.py":
        "it copies the folder ledger/, which is in layers/",
    "tests/cluster/commands/weakening_test.py":
        "it expects a warning where a script now needs consent, and its cases share the cluster",
    "tests/cluster/commands/tables_test.py":
        "its set-up gives an escaped key without the flag that says so",
    "tests/cluster/commands/reference_test.py":
        "it compares the release's generated pages with the program, so each addition fails it",
    "tests/cluster/commands/setup_steps_test.py":
        "its stand-in for systemd expands no variable, and placement's unit has one",
}
# Private modules of the clients that the release's tests import, and this tree lacks. With these
# stand-ins only the cases that use them fail, and not their whole file.
REMOVED: dict[str, str] = {}
# The tests take this one upgrade step of the changelog, since many call these in passing.
RENAMED = {"split": '"range", "split"', "transfer": '"range", "transfer-leader"',
           "replicas": '"range", "show"'}
ADMIN_CALL = re.compile(rf'(admin\(|"admin", )"({"|".join(RENAMED)})"')
BARE_ANCHOR = 'it expects "not committed" at a bare anchor, which may be the wrong key'
REPLACES = "it expects an import to write over any value without consent"
BARE_EXPORT = "it expects an export without a trailer, whose truncation would go unnoticed"
OTHER_OPERATIONS = "it repeats a request with other operations, and without a fingerprint"
INEXACT = "it takes a balance or statement that could be wrong, without consent"
WEAKENS = "it weakens the cluster without consent"
OLD_SERVER = "it plays a server from before 0.7.0"
TWO_SHAPES = "it expects the second shape of Python's results"
SECOND_NAME = "it uses a second name that the changelog lists as removed"
START_ALONE = "it reads up to the last key without consent"
ID_ON_THE_WIRE = "it spies on the request id, which the server now makes"
ROLLBACK_ON_THE_WIRE = "it spies on a rollback, where a run with a floating snapshot commits"
# Cases in Go and Node that would panic or hang, so that the later ones of their suite never ran.
LEFT_OUT = {
    "TestOutcomesAreKept": OTHER_OPERATIONS,
    "TestAKeyWithAScopeIsFoundOnlyThere": OTHER_OPERATIONS,
    "TestAnImportIsWrittenWhollyOrNotAtAll": INEXACT,
    "TestTheRequestIDBeginsWithTheFirstKeyOfTheFirstRun": ID_ON_THE_WIRE,
    "TestARunThatOnlyReadsRollsBack": ROLLBACK_ON_THE_WIRE,
    "a run that only reads rolls back": ROLLBACK_ON_THE_WIRE,
}
# Only for a case that asserts a wrong result, since corrected, that an addition fails, that
# uses what the changelog lists as removed, or that reaches into a client's private parts.
# Any other failure is a break of compatibility: mend this tree.
EXCUSES: list[Excuse] = [
    Excuse("tests/cluster/backup/deleted_prefix_test.py",
           ("test_a_key_with_a_lease_is_left_out_or_reported",),
           "it expects a restore to drop a key with a ttl, or to make it permanent"),
    Excuse("tests/cluster/clients/python_accounts_test.py", ("test_damage_is_a_final_error",),
           "it damages a ledger without consent, which the safeguards refuse"),
    Excuse("tests/cluster/clients/node_ledger_test.py",
           ("test_accounts_and_transfers", "damage is final"),
           "it too damages a ledger without consent"),
    Excuse("tests/cluster/clients/python_client_test.py",
           ("test_extras", "test_an_outcome_is_final_and_names_its_anchor"), BARE_ANCHOR),
    Excuse("tests/cluster/clients/node_programs_test.py",
           ("test_calls", "an aborted write that was sent is unknown, and can be settled"),
           BARE_ANCHOR),
    Excuse("tests/cluster/clients/bindings_test.py",
           ("test_node", "a mistake's message has the way out"), BARE_ANCHOR),
    Excuse("tests/cluster/clients/go_client_test.py",
           ("test_its_tests_and_examples_pass_without_a_race", "TestBadCallsChangeNothing"),
           "it expects an error where a counter can now expire"),
    Excuse("tests/cluster/clients/node_transactions_test.py",
           ("the request id begins with the first key of the first run",), ID_ON_THE_WIRE),
    Excuse("tests/cluster/clients/python_transactions_test.py",
           ("test_another_process_needs_only_the_id", "test_the_first_key_is_read_or_else_written",
            "test_all_runs_keep_the_id_and_a_given_one_stays_as_it_is"), ID_ON_THE_WIRE),
    Excuse("tests/cluster/clients/python_transactions_test.py",
           ("test_one_that_only_reads_rolls_back_at_its_snapshot",), ROLLBACK_ON_THE_WIRE),
    Excuse("tests/cluster/commands/manual_test.py", ("test_pages_in_python",), BARE_ANCHOR),
    Excuse("tests/cluster/clients/ledger_fields_test.py",
           ("test_the_calls_use_all_that_a_request_can_have",), "a seal has gained `forced`"),
    Excuse("tests/cluster/clients/agreement_test.py", ("test_guards_operations_and_bulk_work",),
           "it deletes up to the last key without consent, and guards one key with an empty end"),
    Excuse("tests/cluster/commands/import_tables_test.py",
           ("test_a_key_is_found_behind_deleted_ones",
            "test_a_prefix_is_a_tuple_or_escaped_by_a_flag",
            "test_a_run_that_skips_a_title_is_warned",
            "test_a_user_who_may_only_write_imports",
            "test_any_key_that_it_replaces_is_warned_of_once"), REPLACES),
    Excuse("tests/cluster/commands/import_tables_test.py",
           ("test_a_column_named_value_is_the_value_unless_whole_rows_are_asked_for",),
           "it expects an import to drop a column unasked"),
    Excuse("tests/cluster/commands/input_files_test.py",
           ("test_a_doubtful_encoding_is_named",
            "test_documents_are_stored_as_they_are_written"), REPLACES),
    Excuse("tests/cluster/commands/input_files_test.py",
           ("test_statements_behind_the_commit_are_not_dropped_silently",),
           "it expects exit code 0 although statements were not run"),
    Excuse("tests/cluster/clients/bulk_test.py",
           ("test_a_piece_that_fails_is_resumed_from_its_first_line",
            "test_an_import_sorts_a_file_and_keeps_last_values",
            "test_an_import_stops_at_a_wrong_line_behind_a_piece"), REPLACES),
    Excuse("tests/cluster/clients/bulk_ranges_test.py",
           ("test_no_write_of_an_import_crosses_ranges",
            "test_a_second_run_writes_the_parts_that_are_missing",
            "test_a_user_who_may_not_read_loads_across_ranges"), REPLACES),
    Excuse("tests/cluster/commands/export_test.py",
           ("test_a_sorted_file_is_written_at_several_places_at_once",
            "test_a_stripe_that_fails_leaves_no_gap_before_the_line_to_resume_from",
            "test_an_export_to_a_file_continues_at_its_version",
            "test_files_as_people_save_them"), REPLACES),
    Excuse("tests/cluster/commands/export_test.py",
           ("test_an_export_that_fails_says_how_to_get_the_rest",
            "test_any_bytes_survive_the_way_to_another_cluster",
            "test_an_export_is_one_cut"), BARE_EXPORT),
    Excuse("tests/cluster/commands/export_test.py",
           ("test_a_file_name_in_the_place_of_start_is_explained",), START_ALONE),
    Excuse("tests/cluster/commands/echo_test.py", ("test_json_keeps_its_values",), BARE_EXPORT),
    Excuse("tests/cluster/commands/tuple_keys_test.py",
           ("test_a_prefix_ends_where_its_tuples_do",), BARE_EXPORT),
    Excuse("tests/cluster/commands/tuple_keys_test.py",
           ("test_without_a_flag_a_key_is_as_typed_and_gets_a_hint",),
           "it expects a key that lacks its flag to be taken as text"),
    Excuse("tests/cluster/clients/paying_test.py",
           ("test_python", "test_every_call_tells_what_became_of_a_hold", "test_node",
            "every call tells what became of a hold"),
           "it expects a repeated reservation to succeed after its hold has lapsed"),
    Excuse("tests/cluster/clients/paying_test.py",
           ("test_a_part_is_confirmed_once", "a part is confirmed once",
            "test_a_handler_with_a_new_journal_key_pays_once",
            "a handler pays once, whatever it sends", "test_a_refusal_is_final",
            "a refusal is final"),
           OTHER_OPERATIONS),
    Excuse("tests/cluster/clients/library_test.py",
           ("test_by_way_of_a_router", "test_with_tls_and_without_any_router",
            "a_key_with_a_scope_is_found_only_there", "a_repeat_with_another_key_writes_nothing",
            "a_repeated_reservation_returns_the_first_hold"), OTHER_OPERATIONS),
    Excuse("tests/cluster/clients/idempotency_test.py",
           ("test_a_declined_transaction_is_not_replayed_as_paid",
            "test_a_repeated_reservation_or_confirmation_names_the_first_hold",
            "test_runs_with_their_own_journal_keys_debit_once",
            "test_the_key_of_one_holds_confirmation_is_refused_for_another",
            "test_the_shell_prints_the_first_result"), OTHER_OPERATIONS),
    Excuse("tests/cluster/clients/scopes_test.py",
           ("test_an_inserted_row_may_be_the_scope_and_may_go", "test_the_shell",
            "test_another_request_under_a_key_is_a_mismatch"), OTHER_OPERATIONS),
    Excuse("tests/cluster/clients/python_ledger_test.py",
           ("test_ledger", "test_a_key_with_a_scope_is_found_only_there"), OTHER_OPERATIONS),
    Excuse("tests/cluster/leases/payments_test.py", ("test_a_key_that_is_used_again_is_explained",),
           OTHER_OPERATIONS),
    Excuse("tests/cluster/clients/library_test.py",
           ("a_statement_has_pages_gaps_and_past_balances",), INEXACT),
    Excuse("tests/cluster/clients/scenarios_test.py",
           ("test_a_statement_has_wide_sums_and_shows_a_gap",), INEXACT),
    Excuse("tests/cluster/clients/node_ledger_test.py",
           ("test_calls", "a statement pages both ways, and shows a gap",
            "an import is written wholly or not at all"), INEXACT),
    Excuse("tests/cluster/ledger/shell_test.py",
           ("test_a_moment_that_is_not_reached_is_waited_for_or_not_exact",), INEXACT),
    Excuse("tests/cluster/clients/node_ledger_test.py",
           ("test_tuples", "a prefix is never taken for one key"),
           "it expects an error where `ifUnchanged` now guards the whole prefix"),
    Excuse("tests/cluster/clients/history_test.py",
           ("test_what_was_there_is_read_until_it_is_too_old",), WEAKENS),
    Excuse("tests/cluster/commands/erase_test.py", ("test_3_a_stored_result_is_waited_for",),
           WEAKENS),
    Excuse("tests/cluster/commands/exit_codes_test.py",
           ("test_a_cluster_that_may_be_from_before_tls_does_not_answer",),
           "it tries plaintext beyond loopback without consent"),
    Excuse("tests/cluster/commands/input_files_test.py",
           ("test_an_export_that_fails_leaves_the_earlier_file",),
           "it exports over a file that is no export, without consent"),
    Excuse("tests/cluster/clients/go_client_test.py",
           ("TestAnOlderServersRefusalNamesTheRelease",), OLD_SERVER),
    Excuse("tests/cluster/clients/node_transactions_test.py",
           ("test_calls",
            "stand-ins",
            "an older server's refusal names the release"), OLD_SERVER),
    Excuse("tests/cluster/clients/node_ledger_test.py",
           ("an older server fails only the calls that are too new",), OLD_SERVER),
    Excuse("tests/cluster/clients/paying_test.py",
           ("an older server refuses a key, and has locks",
            "test_a_key_is_refused_and_not_dropped",
            "test_a_lock_is_taken_without_the_line",
            "test_the_shell_takes_a_lock_without_the_line"), OLD_SERVER),
    Excuse("tests/cluster/clients/python_accounts_test.py",
           ("test_an_old_server_needs_an_upgrade",), OLD_SERVER),
    Excuse("tests/cluster/clients/python_ledger_test.py",
           ("test_a_server_meets_a_new_field_outside_the_pipe_first",), OLD_SERVER),
    Excuse("tests/cluster/clients/reasons_test.py",
           ("test_a_unary_call",), OLD_SERVER),
    Excuse("tests/cluster/clients/ledger_fields_test.py",
           ("test_a_batch_whose_later_request_is_refused_is_unknown",
            "test_an_older_server_takes_the_plain_calls_and_no_later_one",
            "test_only_a_random_change_id_is_dropped_for_an_older_cluster"), OLD_SERVER),
    Excuse("tests/cluster/clients/python_client_test.py",
           ("test_shapes",
            "test_holds_in_different_states_differ"), TWO_SHAPES),
    Excuse("tests/cluster/clients/python_accounts_test.py",
           ("test_later_attributes_stay_out_of_vars",), TWO_SHAPES),
    Excuse("tests/cluster/commands/by_key_and_name_test.py",
           ("test_a_released_command_takes_a_new_option_of_a_shared_name_only_as_a_flag",),
           SECOND_NAME),
    Excuse("tests/cluster/commands/command_line_test.py",
           ("test_admin_does_not_wait_for_an_election_at_a_wrong_address",), SECOND_NAME),
    Excuse("tests/cluster/commands/help_test.py",
           ("test_an_alias_is_not_completed_and_has_the_help_of_its_command",), SECOND_NAME),
    Excuse("tests/cluster/commands/chaos_coverage_test.py",
           ("test_each_that_is_named_exists",), SECOND_NAME),
    Excuse("tests/cluster/clients/scopes_test.py",
           ("test_a_user_finds_its_plaintext_runs_and_nobody_elses",), SECOND_NAME),
    Excuse("tests/cluster/ledger/shell_test.py",
           ("test_another_request_under_a_key_is_refused",
            "test_statements_and_balances"), SECOND_NAME),
]


def link_entries(source: pathlib.Path, target: pathlib.Path) -> None:
    """Those that the target lacks."""
    for entry in source.iterdir():
        if not (target / entry.name).exists():
            (target / entry.name).symlink_to(entry)


def leave_out_cases() -> None:
    for suite in [*TREE.glob("clients/go/*_test.go"), *TREE.glob("tests/clients/node/*.mjs")]:
        text = suite.read_text()
        for case in LEFT_OUT:
            text = text.replace(f"func {case}(", f"func leftOut{case}(")
            text = text.replace(f'test("{case}"', f'test.skip("{case}"')
        suite.write_text(text)


def make_tree() -> None:
    """A checkout in which the tests are the release's, and what they test is this tree's."""
    shutil.rmtree(TREE, ignore_errors=True)
    shutil.copytree(ROOT / "clients/go", TREE / "clients/go",
                    ignore=shutil.ignore_patterns("*_test.go"))
    for client in "clients/python", "clients/node":
        shutil.copytree(ROOT / client, TREE / client, ignore=shutil.ignore_patterns("node_modules"))
        link_entries(ROOT / client, TREE / client)
    for module, text in REMOVED.items():
        (TREE / "clients" / module).write_text(text)
    shutil.copytree(ROOT / ".dev", TREE / ".dev")  # go.sh takes the client from beside itself
    archive = subprocess.check_output(["git", "archive", RELEASE, *RELEASED], cwd=ROOT)
    subprocess.run(["tar", "-x", "-C", TREE], input=archive, check=True)
    for test in TREE.glob("tests/cluster/*/*.py"):
        test.write_text(ADMIN_CALL.sub(lambda call: call[1] + RENAMED[call[2]], test.read_text()))
    leave_out_cases()
    (TREE / "build").mkdir()
    link_entries(ROOT / "clients", TREE / "clients")
    link_entries(ROOT, TREE)


def make_build() -> pathlib.Path:
    """The tests look for their C programs from the real path of flotilla, which this returns."""
    build, library = TREE / "build" / BUILD.name, BUILD / "clients/c"
    (build / "cmd").mkdir(parents=True)
    os.link(cluster.BIN, build / "cmd/flotilla")
    for program, sources in C_PROGRAMS.items():
        (build / program).parent.mkdir(parents=True, exist_ok=True)
        subprocess.run(["gcc", "-D_GNU_SOURCE", "-pthread", "-o", build / program, *sources,
                        f"-I{ROOT}/clients/c", f"-I{TREE}", f"-L{library}", f"-Wl,-rpath,{library}",
                        "-Wl,--as-needed", "-lflotilla", "-lcriterion"],
                       cwd=(TREE / program).parent, check=True)
    link_entries(BUILD, build)
    return build / "cmd/flotilla"


def run_tests(names: list[str], program: pathlib.Path) -> Iterator[tuple[str, int, str]]:
    """The name, the exit code and the log's path of each."""
    jobs = min(len(os.sched_getaffinity(0)), 16)
    lines = subprocess.check_output(
        [ROOT / ".dev/side_by_side.py", "--jobs", str(jobs), "--logs", LOGS, *names],
        cwd=TREE / "tests/cluster", text=True,
        env={**os.environ, "FLOTILLA_BIN": str(program),
             "PYTHONPATH": f"{TREE}/bench/harness:{TREE}/tests/cluster/support"})
    for line in lines.splitlines():
        code, _, name, log = line.split("\t")
        yield name, int(code), log


def excuses_of(name: str) -> list[Excuse]:
    return [excuse for excuse in EXCUSES if excuse.test == f"tests/cluster/{name}"]


def complaints(name: str, code: int, log: str) -> list[str]:
    failed = {"".join(groups).strip() for groups in FAILED_CASE.findall(log)} if code else set()
    excused = {case for excuse in excuses_of(name) for case in excuse.cases}
    found = [f"{case} fails" for case in sorted(failed - excused)]
    found += [f"{case} does not fail, so its excuse must go" for case in sorted(excused - failed)]
    if code and not (code == 1 and failed):
        found.append("it was skipped" if code == cluster.SKIP else f"it exits with {code}")
    return found


def own_tests(options: Any) -> Iterator[str]:
    make_tree()
    folder = TREE / "tests/cluster"
    found = sorted(str(path.relative_to(folder)) for pattern in PATTERNS
                   for path in folder.glob(f"{pattern}_test.py"))
    names = [name for name in found
             if f"tests/cluster/{name}" not in NOT_RUN and re.search(options.tests, name)]
    assert names, f"the release has no test that matches '{options.tests}'"
    broken = []
    for name, code, log in run_tests(names, make_build()):
        if wrong := complaints(name, code, pathlib.Path(log).read_text(errors="replace")):
            broken.append(f"{name}: {'; '.join(wrong)}; see {log}")
        else:
            reasons = [excuse.reason for excuse in excuses_of(name)]
            yield f"{name} passes" + "".join(f", except that {reason}" for reason in reasons)
    assert not broken, "\n" + "\n".join(broken)
