#!/usr/bin/python3
"""Runs clang-tidy on the sources of a build, the production code first, and remembers the clean ones.

    tidy.py BUILD [PREFIX...]     with prefixes, only the files whose paths begin with one
    tidy.py BUILD --only FILE...  these sources and headers, and no other header

A file is not read again while its text, the text of all that it includes, its flags, .clang-tidy and
clang-tidy's version are the same, in whichever clone. BUILD must be up to date:
ninja knows what each file includes."""

import concurrent.futures
import functools
import hashlib
import json
import os
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
CLEAN = CACHE / "flotilla/tidy"  # an empty file for each fingerprint that was found clean


@functools.cache
def digest_of(path):
    return hashlib.sha256(path.read_bytes()).hexdigest()


@functools.cache
def path_in(build, name):
    return (build / name).resolve()


def read_inputs(build):
    """For each object file, the files that the compiler has read for it."""
    inputs = {}
    for paragraph in subprocess.check_output(["ninja", "-C", build, "-t", "deps"], text=True).split("\n\n"):
        if paragraph.strip():
            head, *lines = paragraph.splitlines()
            inputs[head.split(":")[0]] = [path_in(build, line.strip()) for line in lines]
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
        parts += [entry["command"].replace(str(ROOT), ""), *map(digest_of, files)]
    return hashlib.sha256("\n".join(parts).encode()).hexdigest() if entries else None


def options_for_only(names, sources, inputs):
    """For each file to read, the options that keep the findings to these names. A header is judged
    where one of the named sources includes it, or else in another source, or else by itself."""
    headers = {ROOT / name: name for name in names if name.endswith(".h")}
    included = {source: {headers[path] for entry in entries for path in inputs.get(entry["output"], [])
                         if path in headers} for source, entries in sources.items()}

    def header_filter(chosen):
        return "--header-filter=/(" + "|".join(map(re.escape, sorted(chosen) or ["none"])) + ")$"

    runs = {name: [header_filter(included[name])] for name in names if name in sources}
    unseen = set(headers.values()).difference(*(included[name] for name in runs))
    for source in sorted(sources):
        if found := sorted(unseen & included[source]):
            lines = json.dumps([{"name": name} for name in found])
            runs[source] = [header_filter(found), f"--line-filter={lines}"]
            unseen.difference_update(found)
    for name in names:
        if name in unseen or name.endswith(".c") and name not in sources:
            runs[name] = [header_filter(headers.values()), "--", "-D_GNU_SOURCE", "-I.", "-Iclients/c"]
    return runs


def is_clean(build, source, options, mark):
    if mark and (CLEAN / mark).exists():
        return True
    # One file a run: the analyzer mixes up the va_lists of those that it reads one after the other.
    done = subprocess.run(["clang-tidy", "--quiet", "-p", build, source, *options], cwd=ROOT, text=True,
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
    if prefixes[0] == "--only":
        options = options_for_only(prefixes[1:], sources, inputs)
    else:
        options = {source: [] for source in sources if source.startswith(prefixes)}
    chosen = sorted(options, key=lambda source: (source.startswith("tests/"), source))
    if not chosen:
        sys.exit(f"{build} has no such source; give a path from the root, such as raft/")
    settings = subprocess.check_output(["clang-tidy", "--version"], text=True) + digest_of(ROOT / ".clang-tidy")
    marks = [fingerprint(sources.get(source, []), inputs, " ".join([settings, *options[source]]))
             for source in chosen]
    CLEAN.mkdir(parents=True, exist_ok=True)
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        verdicts = list(pool.map(functools.partial(is_clean, build), chosen, map(options.get, chosen), marks))
    print(f"{verdicts.count(True)} of {len(verdicts)} files are clean")
    return 0 if all(verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
