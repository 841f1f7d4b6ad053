#!/usr/bin/python3
"""Runs each language's linter on the files that are newer than release 747247ff.

    lint_new.py BUILD             BUILD is an up-to-date build directory, for clang-tidy
    lint_new.py BUILD --changed   only those of them that have gained code since LINTED

A file of 747247ff is left alone, also when it has moved. Python, TypeScript and JavaScript
outside of the tests must pass a type checker too, for which clients/node must be built. The
layering, the links and the patches of tests/mutations are checked in all files. Prints the
findings, and ends with exit code 1 if there is one."""

import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
RELEASE = "747247ff"
LINTED = "24bd5750d"  # continuous integration has found this commit clean
FLAKE8 = ["/usr/bin/python3", "-m", "flake8", "--max-line-length=100"]
MYPY = ["/usr/bin/python3", "-m", "mypy", "--strict", "--allow-untyped-calls",
        "--follow-imports=silent"]
SHELLCHECK = ["shellcheck", "-x", "--format=gcc"]
ESLINT = ["clients/node/node_modules/.bin/eslint", "--config=clients/node/eslint.config.mjs"]
TSC = ["clients/node/node_modules/.bin/tsc", "--noEmit"]
WHOLE_TREE = [["tests/layering.sh"], [".dev/links.py"], [".dev/manual.py"],
              ["tests/mutations/mutate.py", "--verify"]]
PYTHON_CLIENT = "clients/python/"
GENERATED = PYTHON_CLIENT + "flotilla/v1/"


def git_names(root: pathlib.Path, *arguments: str) -> list[str]:
    done = subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True,
                          check=False)
    if done.returncode != 0:
        sys.exit(f"lint: {done.stderr.strip()}\n"
                 "lint: this needs a clone with its history; try git fetch --unshallow")
    return [name for name in done.stdout.split("\0") if name]


def untracked_files(root: pathlib.Path) -> list[str]:
    return git_names(root, "ls-files", "-z", "--others", "--exclude-standard")


def new_files(root: pathlib.Path, release: str) -> list[str]:
    """Paths from the root, of committed files and of those that git has not heard of yet."""
    added = git_names(root, "diff", "-z", "--name-only", "--diff-filter=A", "--find-renames=30%",
                      "-l0", release)
    return sorted(added + untracked_files(root))


def changed_since(root: pathlib.Path, commit: str, names: list[str]) -> list[str]:
    """Those of the names that have a line which the commit lacks. A file that has only moved, lost
    lines, or changed its includes has no new code."""
    words = iter(git_names(root, "diff", "-z", "--numstat", "--find-renames", "-l0",
                           '--ignore-matching-lines=^#include "', commit))
    changed = untracked_files(root)
    for word in words:
        added, _, name = word.split("\t", 2)
        if not name:  # its old and its new name follow
            _, name = next(words), next(words)
        if added != "0":
            changed.append(name)
    return sorted(set(names).intersection(changed))


def language_of(path: pathlib.Path) -> str:
    """The suffix, or for a script without one, the suffix that its first line stands for."""
    if path.suffix or not os.access(path, os.X_OK):
        return path.suffix
    first = path.read_bytes().partition(b"\n")[0]
    return ".py" if b"python" in first else ".sh" if re.match(rb"#!.*sh\b", first) else ""


def is_test(name: str) -> bool:
    return name.startswith("tests/")


def by_folder(names: list[str]) -> list[list[str]]:
    folders: dict[str, list[str]] = {}
    for name in names:
        folders.setdefault(os.path.dirname(name), []).append(name)
    return list(folders.values())


def on_files(command: list[str], names: list[str]) -> list[list[str]]:
    """No command if there is no file, because a linter would then read the whole tree, or fail."""
    return [[*command, *names]] if names else []


def mypy(*arguments: str) -> list[str]:
    """Runs overlap, and mypy does not lock its cache, so each has its own."""
    return [*MYPY, f"--cache-dir=build/mypy/{os.path.dirname(arguments[-1]).replace('/', '-')}",
            *arguments]


def python_commands(names: list[str]) -> list[list[str]]:
    """The client is a package, and is checked as one."""
    scripts = [name for name in names if not is_test(name) and not name.startswith(PYTHON_CLIENT)]
    written = [name for name in names if not name.startswith(GENERATED)]
    return [*on_files(FLAKE8, written),
            mypy("--ignore-missing-imports", f"--config-file={PYTHON_CLIENT}pyproject.toml",
                 f"{PYTHON_CLIENT}flotilla"),
            *(mypy("--config-file=.dev/mypy.ini", *folder) for folder in by_folder(scripts))]


def pages_have_sound_types(names: list[str]) -> bool:
    """Of the console. tsc also judges the older files that these import, which does not count."""
    command = [*TSC, "--allowJs", "--checkJs", "--strict", "--target", "es2022", *names]
    done = subprocess.run(command, cwd=ROOT, text=True, stdout=subprocess.PIPE, check=False)
    findings = [line for line in done.stdout.splitlines() if line.startswith(("error", *names))]
    print("".join(f"lint: {line}\n" for line in findings), end="")
    return not findings and (done.returncode == 0 or bool(done.stdout))


def is_clean(command: list[str]) -> bool:
    done = subprocess.run(command, cwd=ROOT, text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, check=False)
    if done.returncode != 0:
        print(f"lint: {' '.join(command)[:100]}\n{done.stdout}", flush=True)
    return done.returncode == 0


def main() -> int:
    if len(sys.argv) < 2 or sys.argv[2:] not in ([], ["--changed"]):
        sys.exit(__doc__)
    covered = new_files(ROOT, RELEASE)
    chosen = changed_since(ROOT, LINTED, covered) if sys.argv[2:] else covered
    files: dict[str, list[str]] = {}
    for name in chosen:
        files.setdefault(language_of(ROOT / name), []).append(name)
    scripts = [name for suffix in (".js", ".mjs", ".ts", ".mts") for name in files.get(suffix, [])]
    commands = on_files([".dev/tidy.py", os.path.abspath(sys.argv[1]), "--only"],
                        files.get(".c", []) + files.get(".h", []))
    commands += WHOLE_TREE
    # Go's files compile only together with the rest of their package.
    commands += [[".dev/vet_go.sh", *package]
                 for package in by_folder([name for name in covered if name.endswith(".go")])
                 if not set(package).isdisjoint(chosen)]
    commands += [[*SHELLCHECK, name] for name in files.get(".sh", [])]
    commands += on_files(ESLINT, scripts)
    commands += [[*TSC, "--project", "clients/node/tsconfig.scripts.json"]]
    commands += python_commands(files.get(".py", []))
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        verdicts = list(pool.map(is_clean, commands))
    if pages := [name for name in files.get(".js", []) if not is_test(name)]:
        verdicts.append(pages_have_sound_types(pages))
    print(f"{verdicts.count(True)} of {len(verdicts)} checks are clean")
    return 0 if all(verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
