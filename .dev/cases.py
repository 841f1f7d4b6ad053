"""Finds the cases of a test program, and their outcomes, in its output and its exit code.

Criterion and unittest (see test/site/) list each case as `[PASS] SUITE::NAME: TEXT`, or with FAIL
or SKIP. Any other program is one case. A line `skipped: WHY` stands for a part that a program left
out, or with exit code 77 for all the rest of it."""

import dataclasses
import re

SKIPPED = 77
FILTERED_OUT = "Test is disabled"  # tests/dev/runner_test.py checks that nothing else disables one


@dataclasses.dataclass(frozen=True)
class Case:
    outcome: str  # PASS, FAIL or SKIP
    name: str  # empty for the program as a whole
    note: str = ""


def leaks(output: str) -> list[Case]:
    """A leak is found when a test's process ends, after Criterion has listed the test as passed."""
    stacks = [report.split("SUMMARY:")[0] for report in output.split("ERROR: LeakSanitizer")[1:]]
    tests = [re.search(r" in (\w+)_impl ", stack) for stack in stacks]
    return [Case("FAIL", test[1] if test else "", "it leaks memory") for test in tests]


def read(output: str, code: int) -> list[Case]:
    output = re.sub(r"\x1b\[[0-9;]*m", "", output)
    listed = [Case(*found) for found in
              re.findall(r"\[(PASS|FAIL|SKIP)\] ([\w.]+::\w+):? ?(.*)", output)]
    leaking = leaks(output)
    names = {case.name for case in leaking}
    cases = leaking + [case for case in listed if case.note != FILTERED_OUT
                       and case.name.replace("::", "_") not in names]
    reasons = re.findall(r"^\.*skipped: (.*)", output, re.MULTILINE)
    if code == SKIPPED:
        if not reasons and not count(cases, "SKIP"):
            reasons = ["it gives no reason"]
    elif code != 0:
        if not count(cases, "FAIL"):
            cases.append(Case("FAIL", "", f"exit code {code}"))
    elif not listed:
        cases.append(Case("PASS", ""))
    return cases + [Case("SKIP", "", why) for why in reasons]


def count(cases: list[Case], outcome: str) -> int:
    return sum(case.outcome == outcome for case in cases)


def tally(cases: list[Case]) -> str:
    return (f"{count(cases, 'PASS')} passed, {count(cases, 'FAIL')} failed, "
            f"{count(cases, 'SKIP')} skipped")


def exit_code(cases: list[Case]) -> int:
    """What a program with these cases should have ended with."""
    return 1 if count(cases, "FAIL") else 0 if count(cases, "PASS") else SKIPPED
