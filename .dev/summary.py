#!/usr/bin/python3
"""Judges a run of ./dev test by what its stages have left in a directory.

    NAME.stage    the stage's exit code, wall, user and system seconds; empty if it never ended
    NAME.log      its output
    NAME.json     the record of `meson test`, if the stage ran that
    NAME.tsv      the output of side_by_side.py, if the stage ran that

Prints the stages, skips and failures, then a line of JSON and a line of text. The exit code is 0
only if at least one case passed and none failed."""

import argparse
import collections.abc
import dataclasses
import json
import os
import pathlib
import re
import sys

import cases
from cases import Case

ROUTINE = r"\[(RUN |PASS|SKIP|====)\]|stall: "  # lines that explain no failure


@dataclasses.dataclass
class Program:
    name: str
    seconds: float
    log: pathlib.Path
    output: str
    cases: list[Case]


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def text_of(path: pathlib.Path) -> str:
    return path.read_text(encoding="utf-8", errors="replace") if path.exists() else ""


def programs_of(stage: pathlib.Path) -> collections.abc.Iterator[Program]:
    for test in map(json.loads, text_of(stage.with_suffix(".json")).splitlines()):
        output = f"{test.get('stdout') or ''}\n{test.get('stderr') or ''}"
        found = cases.read(output, test["returncode"])
        if test["result"] not in ("OK", "SKIP") and not cases.count(found, "FAIL"):
            found.append(Case("FAIL", "", test["result"]))
        yield Program(test["name"].split()[-1], test["duration"], stage.with_suffix(".txt"),
                      output, found)
    for line in text_of(stage.with_suffix(".tsv")).splitlines():
        code, seconds, name, log = line.split("\t")
        output = text_of(pathlib.Path(log))
        yield Program(pathlib.Path(name).name, float(seconds), pathlib.Path(log), output,
                      cases.read(output, int(code)))


def judge_stage(stage: pathlib.Path, allowed: set[str] | None) -> list[Program]:
    """Prints the stage's row. A stage that fails without a failed case counts as one failure."""
    code, *times = text_of(stage).split() or ["unknown", "0", "0", "0"]
    wall, user, system = (float(time.replace(",", ".")) for time in times)
    programs = list(programs_of(stage))
    if code != "0" and not any(cases.count(program.cases, "FAIL") for program in programs):
        log = stage.with_suffix(".log")
        programs.append(Program("the stage", wall, log, text_of(log),
                                [Case("FAIL", "", f"exit code {code}")]))
    if allowed is not None:
        for program in programs:
            refuse_skips(program, allowed)
    found = [case for program in programs for case in program.cases]
    say(f"{stage.stem:24}{wall:8.0f}{user + system:13.0f}  {cases.tally(found) if found else 'ok'}")
    return programs


def full_name(program: Program, case: Case) -> str:
    return f"{program.name} {case.name}".strip()


def refuse_skips(program: Program, allowed: set[str]) -> None:
    program.cases = [
        Case("FAIL", case.name, f"skipped, which --ci does not allow: {case.note}")
        if case.outcome == "SKIP" and full_name(program, case) not in allowed else case
        for case in program.cases]


def last_words(output: str) -> list[str]:
    """Why a program failed: a sanitizer's report, its first traceback, or the end of its output."""
    if report := re.search(r"(ERROR|WARNING): \w+Sanitizer.*|\S+ runtime error: .*", output, re.S):
        return report[0].splitlines()[:25]
    if trace := re.search(r"^Traceback .*\n( .*\n)*(.+\n?){1,16}", output, re.MULTILINE):
        output = trace[0]
    return [line for line in output.splitlines()
            if line.strip(" ^~") and not re.match(ROUTINE, line)][-25:]


def name_skips_and_failures(programs: list[tuple[str, Program]]) -> None:
    for outcome, word in ("SKIP", "SKIPPED"), ("FAIL", "FAILED"):
        for stage, program in programs:
            chosen = [case for case in dict.fromkeys(program.cases) if case.outcome == outcome]
            for case in chosen:
                say(f"{word} {stage}: {full_name(program, case)}: {case.note}".rstrip(": "))
            if chosen and outcome == "FAIL":
                for line in *last_words(program.output), f"(see {program.log})":
                    say(f"    {line[:240]}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("directory", type=pathlib.Path)
    parser.add_argument("--wall-s", type=float, default=0, help="of the whole run")
    parser.add_argument("--allowed-skips", type=pathlib.Path, help="any other skip is a failure")
    parser.add_argument("--remark", default="", help="what the run has left out")
    options = parser.parse_args()
    allowed = set(options.allowed_skips.read_text().splitlines()) if options.allowed_skips else None
    say(f"{'stage':24}{'wall s':>8}{'processor s':>13}")
    stages = sorted(options.directory.glob("*.stage"), key=os.path.getmtime)
    programs = [(stage.stem, one) for stage in stages for one in judge_stage(stage, allowed)]
    (options.directory / "times.txt").write_text("".join(
        f"{program.seconds:7.1f} s  {stage}: {program.name}\n"
        for stage, program in sorted(programs, key=lambda pair: -pair[1].seconds)))
    name_skips_and_failures(programs)
    found = [case for _, program in programs for case in program.cases]
    passed, failed, skipped = (cases.count(found, outcome) for outcome in ("PASS", "FAIL", "SKIP"))
    if not passed and not failed:
        say("FAILED no test ran")
    if options.remark:
        say(options.remark)
    print(json.dumps({"passed": passed, "failed": failed, "skipped": skipped,
                      "wall_s": options.wall_s}, separators=(",", ":")))
    print(f"{passed} passed, {failed} failed")
    return 0 if passed and not failed else 1


if __name__ == "__main__":
    sys.exit(main())
