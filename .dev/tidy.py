#!/usr/bin/python3
"""Runs clang-tidy on the sources of a build, the production code first, and remembers the clean ones.

    tidy.py BUILD [PREFIX...]     with prefixes, only the files whose paths begin with one

A file is not read again while its text, the text of all that it includes, its flags, .clang-tidy and
clang-tidy's version are the same. BUILD must be up to date: ninja knows what each file includes."""

import concurrent.futures
import functools
import hashlib
import json
import os
import pathlib
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
CLEAN = ROOT / "build/tidy"  # an empty file for each fingerprint that was found clean


@functools.cache
def digest_of(path):
    return hashlib.sha256(path.read_bytes()).hexdigest()


def read_inputs(build):
    """For each object file, the files that the compiler has read for it."""
    inputs = {}
    for paragraph in subprocess.check_output(["ninja", "-C", build, "-t", "deps"], text=True).split("\n\n"):
        if paragraph.strip():
            head, *lines = paragraph.splitlines()
            inputs[head.split(":")[0]] = [build / line.strip() for line in lines]
    return inputs


def read_sources(build):
    """For each source that is not generated, its entries in the compilation database."""
    sources = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        path = (build / entry["file"]).resolve()
        if not path.is_relative_to(build):
            sources.setdefault(str(path.relative_to(ROOT)), []).append(entry)
    return sources


def fingerprint(entries, inputs, settings):
    """Of all that the verdict on a source depends on; None if that is not known."""
    parts = [settings]
    for entry in entries:
        files = inputs.get(entry["output"])
        if not files or not all(path.exists() for path in files):
            return None
        parts += [entry["command"], *map(digest_of, files)]
    return hashlib.sha256("\n".join(parts).encode()).hexdigest()


def is_clean(build, source, mark):
    if mark and (CLEAN / mark).exists():
        return True
    # One file a run: the analyzer mixes up the va_lists of those that it reads one after the other.
    done = subprocess.run(["clang-tidy", "--quiet", "-p", build, source], cwd=ROOT, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    if done.returncode != 0:
        print(done.stdout, flush=True)
    elif mark:
        (CLEAN / mark).touch()
    return done.returncode == 0


def main():
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    build, prefixes = pathlib.Path(sys.argv[1]).resolve(), tuple(sys.argv[2:] or [""])
    sources, inputs = read_sources(build), read_inputs(build)
    chosen = sorted((source for source in sources if source.startswith(prefixes)),
                    key=lambda source: (source.startswith("tests/"), source))
    if not chosen:
        sys.exit(f"{build} has no such source; give a path from the root, such as raft/")
    settings = subprocess.check_output(["clang-tidy", "--version"], text=True) + digest_of(ROOT / ".clang-tidy")
    marks = [fingerprint(sources[source], inputs, settings) for source in chosen]
    CLEAN.mkdir(parents=True, exist_ok=True)
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        verdicts = list(pool.map(functools.partial(is_clean, build), chosen, marks))
    print(f"{verdicts.count(True)} of {len(verdicts)} files are clean")
    return 0 if all(verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
