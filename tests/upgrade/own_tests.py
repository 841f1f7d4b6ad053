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

RELEASE = "1651f303"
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
                                        "ledger.c"]}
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
    "commands/reference_test.py":
        "it compares the release's generated pages with the program, so each addition fails it",
    "commands/setup_steps_test.py":
        "its stand-in for systemd expands no variable, and placement's unit has one",
}
# Private modules of the clients that the release's tests import, and this tree lacks. With these
# stand-ins only the cases that use them fail, and not their whole file.
REMOVED = {
    "python/flotilla/_shared_router.py":
        "LONE_WRITES = PATIENCE_S = PERIOD_S = WRITES_MAX = SharedRouter = None\n",
    "node/dist/router.js": "export const SharedRouter = undefined;\n",
}
# Only for a case that asserts a wrong result, since corrected, that an addition fails, or that
# reaches into a client's private parts. Any other failure is a break of compatibility: mend this
# tree.
EXCUSES: list[Excuse] = [
    Excuse("tests/cluster/clients/bindings_test.py",
           ("test_node", "test_python", "the partner is the first other known leader",
            "the spans of hints tell a write across ranges from one within a range",
            "a heavy load gives each node as many writes, of few leaders",
            "a shared router is left when it is silent or full, or its time is over",
            "test_the_partner_is_the_first_other_known_leader",
            "test_the_spans_tell_a_write_across_ranges_from_one_within_a_range",
            "test_a_heavy_load_gives_each_node_as_many_writes_of_few_leaders",
            "test_a_shared_router_is_left_when_it_is_silent_or_full_or_its_time_is_over"),
           "they call the private code by which the clients chose a shared router"),
    Excuse("tests/cluster/clients/bindings_test.py",
           ("a surplus argument is not dropped in silence",),
           "it expects that the step put refuses a ttl, which it now takes"),
    Excuse("tests/cluster/clients/leaders_test.py",
           ("test_a_crowd_of_writes_across_ranges_shares_a_node_until_that_is_full",),
           "it counts the calls that this private code sent to each node"),
    Excuse("tests/cluster/clients/scopes_test.py",
           ("test_bad_requests_are_refused_and_leave_the_key_free",),
           "it expects that a transaction with a scope is refused, and that now commits"),
    Excuse("tests/cluster/clients/go_client_test.py",
           ("test_its_tests_and_examples_pass_without_a_race", "TestBadCallsChangeNothing"),
           "it expects the same, also of a put with a ttl and an idempotency key"),
    Excuse("tests/cluster/clients/node_ledger_test.py",
           ("test_calls", "a key with a scope is found only there"),
           "it too expects that a transaction with a scope is refused"),
    Excuse("tests/cluster/clients/python_client_test.py", ("test_extras", "test_bad_arguments"),
           "it expects that a put with a ttl and an idempotency key is refused"),
    Excuse("tests/cluster/clients/python_client_test.py",
           ("test_a_put_with_a_ttl_ends_and_is_done_once",),
           "it expects that a key with a ttl has a lease of its own, which the release's manual "
           "does not promise; such keys now share one, and nobody can renew or revoke that"),
    Excuse("tests/cluster/clients/python_accounts_test.py",
           ("test_a_denial_does_not_speak_for_an_earlier_attempt",),
           "its mock of a server gives an outcome even to an import of no transfers"),
    Excuse("tests/cluster/clients/ledger_fields_test.py",
           ("test_all_of_an_answer_reaches_the_program",
            "test_the_calls_use_all_that_a_request_can_have"),
           "they list every field of the ledger's messages, which have more"),
    Excuse("tests/cluster/clients/ledger_fields_test.py", ("test_every_option_reaches_the_server",),
           "it compares whole requests, and a batch now sends with_unknown"),
    Excuse("tests/cluster/commands/chaos_coverage_test.py",
           ("test_each_is_read_only_played_or_excused",),
           "it lists every command, and there are more"),
    Excuse("tests/cluster/commands/help_test.py",
           ("test_a_group_shows_its_own_commands_on_about_one_screen",),
           "it counts the lines of the help, which lists four more commands"),
]


def link_entries(source: pathlib.Path, target: pathlib.Path) -> None:
    """Those that the target lacks."""
    for entry in source.iterdir():
        if not (target / entry.name).exists():
            (target / entry.name).symlink_to(entry)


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
                        f"-I{ROOT}/clients/c", f"-L{library}", f"-Wl,-rpath,{library}",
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
    names = [name for name in found if name not in NOT_RUN and re.search(options.tests, name)]
    assert names, f"the release has no test that matches '{options.tests}'"
    broken = []
    for name, code, log in run_tests(names, make_build()):
        if wrong := complaints(name, code, pathlib.Path(log).read_text(errors="replace")):
            broken.append(f"{name}: {'; '.join(wrong)}; see {log}")
        else:
            reasons = [excuse.reason for excuse in excuses_of(name)]
            yield f"{name} passes" + "".join(f", except that {reason}" for reason in reasons)
    assert not broken, "\n" + "\n".join(broken)
