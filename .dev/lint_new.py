#!/usr/bin/python3
"""Runs each language's linter on the files that are newer than release 747247ff.

    lint_new.py BUILD     BUILD is an up-to-date build directory, for clang-tidy

A file of that release is left alone, also when it has moved. Python outside of the tests must pass
the type checker too. Prints the findings, and ends with exit code 1 if there is one."""

import concurrent.futures
import json
import os
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
RELEASE = "747247ff"
FLAKE8 = ["/usr/bin/python3", "-m", "flake8", "--max-line-length=100"]
MYPY = ["/usr/bin/python3", "-m", "mypy", "--strict", "--allow-untyped-calls",
        "--follow-imports=silent", "--ignore-missing-imports", "--cache-dir=build/mypy"]
SHELLCHECK = ["shellcheck", "-x", "--format=gcc"]
# The path lets a Node that is not Debian's find Debian's modules.
ESLINT = ["env", "NODE_PATH=/usr/share/nodejs", "eslint", "--format=unix"]


def git_names(root: pathlib.Path, *arguments: str) -> list[str]:
    done = subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True,
                          check=False)
    if done.returncode != 0:
        sys.exit(f"lint: {done.stderr.strip()}\n"
                 "lint: this needs a clone with its history; try git fetch --unshallow")
    return [name for name in done.stdout.split("\0") if name]


def new_files(root: pathlib.Path, release: str) -> list[str]:
    """Paths from the root, of committed files and of those that git has not heard of yet."""
    added = git_names(root, "diff", "-z", "--name-only", "--diff-filter=A", "--find-renames=30%",
                      "-l0", release)
    return sorted(added + git_names(root, "ls-files", "-z", "--others", "--exclude-standard"))


def language_of(path: pathlib.Path) -> str:
    """The suffix, or for a script without one, the suffix that its first line stands for."""
    if path.suffix or not os.access(path, os.X_OK):
        return path.suffix
    first = path.read_bytes().partition(b"\n")[0]
    return ".py" if b"python" in first else ".sh" if re.match(rb"#!.*sh\b", first) else ""


def is_test(name: str) -> bool:
    return name.startswith("tests/")


def tidy_commands(build: pathlib.Path, sources: list[str], headers: list[str]) -> list[list[str]]:
    """One file a run, as in tidy.py. Headers are judged where a source includes them."""
    entries = json.loads((build / "compile_commands.json").read_text())
    compiled = {(build / entry["file"]).resolve() for entry in entries}
    only_new = "--header-filter=/(" + "|".join(map(re.escape, headers)) + ")$"
    return [["clang-tidy", "--quiet", only_new, name,
             *(["-p", str(build)] if ROOT / name in compiled
               else ["--", "-D_GNU_SOURCE", "-I.", "-Iclients/c"])]
            for name in sources]


def is_clean(command: list[str]) -> bool:
    done = subprocess.run(command, cwd=ROOT, text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, check=False)
    if done.returncode != 0:
        print(f"lint: {' '.join(command)[:100]}\n{done.stdout}", flush=True)
    return done.returncode == 0


def main() -> int:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    files: dict[str, list[str]] = {}
    for name in new_files(ROOT, RELEASE):
        files.setdefault(language_of(ROOT / name), []).append(name)
    scripts = [name for suffix in (".js", ".mjs", ".ts") for name in files.get(suffix, [])]
    for name in scripts:
        if not is_test(name):
            sys.exit(f"lint: {name} has no type checker; add tsc to {__file__}")
    commands = tidy_commands(pathlib.Path(sys.argv[1]).resolve(), files.get(".c", []),
                             files.get(".h", []))
    commands += [[*SHELLCHECK, name] for name in files.get(".sh", [])]
    commands += [[*ESLINT, name] for name in scripts]
    commands += [[*FLAKE8, name] for name in files.get(".py", [])]
    commands += [[*MYPY, name] for name in files.get(".py", []) if not is_test(name)]
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        verdicts = list(pool.map(is_clean, commands))
    print(f"{verdicts.count(True)} of {len(verdicts)} checks of new files are clean")
    return 0 if all(verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
