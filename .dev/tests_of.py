#!/usr/bin/python3
"""Names the tests that belong to some files or folders, for ./dev test PATH.

    tests_of.py BUILD PATH...

A path in tests/ stands for itself. The tests of range/locks/lock_wait.c are, whichever exists
first: each lock_wait_test.* in tests/range/, then tests/range/locks/, and then all of tests/range/
together with its folder in tests/cluster/, if it has one.

Prints a line for each test, with tabs between its words:

    cluster  FILE
    unit     NAME  FILTER  TARGETS      meson's name; Criterion's pattern, or -; ninja's targets"""

import dataclasses
import json
import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
TESTS = ROOT / "tests"
# Where the name in tests/ or tests/cluster/ is not that of the product's folder.
UNIT_FOLDERS = {".dev": "dev", "dev": "dev", "server": "cmd", "program": "cmd",
                "layers/console": "cmd"}
CLUSTER_FOLDERS = {"cmd": "commands", "txn": "transactions", "layers/console": "monitoring"}
SUITE = re.compile(r"^(?:Parameterized)?Test\((?:[^,]*\*\w*, *)?(\w+),", re.MULTILINE)

ENGINE_SUITES = {"memory_engine", "rocksdb_engine"}  # of ENGINE_TEST in tests/storage/harness.h


@dataclasses.dataclass
class Program:
    name: str
    files: list[pathlib.Path]  # its sources, or the script
    targets: list[str]
    takes_filter: bool


def programs(build: pathlib.Path) -> list[Program]:
    info = build / "meson-info"
    targets = {one["id"]: one for one in json.loads((info / "intro-targets.json").read_text())}
    found = []
    for test in json.loads((info / "intro-tests.json").read_text()):
        command = test["cmd"]
        needed = [targets[name] for name in test["depends"]]
        sources = [source for target in needed if target["filename"][0] == command[0]
                   for group in target["target_sources"] for source in group.get("sources", [])]
        inputs = [word for word in command if word.startswith(str(TESTS))]  # a script, or a corpus
        is_criterion = not any(suite.endswith(":program") for suite in test["suite"])
        built = [str(pathlib.Path(target["filename"][0]).relative_to(build)) for target in needed]
        if str(build) in command:  # it looks at the programs of all tests
            built.append("meson-test-prereq")
        files = [pathlib.Path(file).resolve() for file in sources + inputs]
        takes_filter = is_criterion and "--filter" not in command
        found.append(Program(test["name"], files, built, takes_filter))
    return found


def is_within(file: pathlib.Path, places: list[pathlib.Path]) -> bool:
    return any(file.is_relative_to(place) for place in places)


def suites_in(file: pathlib.Path) -> set[str]:
    text = file.read_text() if file.suffix == ".c" else ""
    return set(SUITE.findall(text)) | (ENGINE_SUITES if "\nENGINE_TEST(" in text else set())


def unit_line(program: Program, places: list[pathlib.Path]) -> str | None:
    """A Criterion program belongs by its cases, and not by a fixture that it borrows."""
    own = [file for file in program.files if is_within(file, places)]
    everything = set().union(*map(suites_in, program.files))
    chosen = set().union(*map(suites_in, own))
    if not (chosen if everything else own):
        return None
    is_narrowed = program.takes_filter and chosen != everything
    pattern = f"@({'|'.join(sorted(chosen))})/*" if is_narrowed else "-"
    return "\t".join(["unit", program.name, pattern, " ".join(program.targets)])


def lines_for(all_programs: list[Program], places: list[pathlib.Path]) -> list[str]:
    scripts = sorted([*TESTS.glob("cluster/*/*_test.py"), *TESTS.glob("models/*_test.sh")])
    units = [unit_line(program, places) for program in all_programs]
    return [*filter(None, units),
            *(f"cluster\t{file.relative_to(ROOT)}" for file in scripts if is_within(file, places))]


def candidates(path: pathlib.Path) -> list[list[pathlib.Path]]:
    """Where the path's tests may be, the narrowest first."""
    top, *rest = path.relative_to(ROOT).parts
    if top == "layers" and rest:
        top += "/" + rest.pop(0)
    if top == "tests":
        return [[place] for place in (path, *path.parents) if TESTS in place.parents] or [[TESTS]]
    folder = TESTS / UNIT_FOLDERS.get(top, top)
    namesakes = list(folder.rglob(f"{path.stem}_test.*")) if path.is_file() else []
    nearer = [[folder.joinpath(*rest[:depth])] for depth in range(len(rest), 0, -1)]
    clusters = TESTS / "cluster" / CLUSTER_FOLDERS.get(top, top.removeprefix("layers/"))
    return [namesakes, *nearer, [folder, clusters]]


def places_of(all_programs: list[Program], name: str) -> list[pathlib.Path]:
    path = pathlib.Path(name).resolve()
    if not path.exists() or ROOT not in path.parents:
        sys.exit(f"dev: test: there is no '{name}' in the repository; give a path from its root, "
                 "or choose tests by name with --filter")
    for places in candidates(path):
        if lines_for(all_programs, places):
            return places
    sys.exit(f"dev: test: no test belongs to '{name}'; leave the path out to run all")


def main() -> None:
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    all_programs = programs(pathlib.Path(sys.argv[1]).resolve())
    places = [place for name in sys.argv[2:] for place in places_of(all_programs, name)]
    print("\n".join(lines_for(all_programs, places)))


if __name__ == "__main__":
    main()
