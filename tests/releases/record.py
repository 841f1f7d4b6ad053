#!/usr/bin/python3
"""Records a release for ./dev test: its interfaces, and a small cluster that it has filled.

    tests/releases/record.py NAME [TREE]

NAME is the release's commit. TREE is its checkout, with build/release and clients/node built;
default: this one.

    tests/releases/record.py --lagging NAME BINARY

This records a cluster with a lagging replica. WRITERS in lagging.py has the names, and the release
whose binary each needs."""

import importlib
import os
import pathlib
import socket
import sys

HERE = pathlib.Path(__file__).resolve().parent
RUNS = 3  # a fact counts if all of them show it


def enter_namespace():
    """The stored cluster remembers its addresses and its host's name. In a namespace of its own it
    gets a neutral name, and ports that no server of a later test has."""
    zones = importlib.import_module("zones")
    zones.UNSHARE.append("--uts")
    if not zones.enter():
        sys.exit("recording needs user and network namespaces, unshare and ip")
    socket.sethostname("release")


def record(release, tree):
    catalog, answers, bindings, flags, ledgers, library, names, pair, protos, stored = map(
        importlib.import_module, ("catalog", "answers", "bindings", "flags", "ledgers", "library",
                                  "names", "pair", "protos", "stored"))
    (HERE / release).mkdir(exist_ok=True)
    stored.record(release)
    if ledgers.exist():
        pair.record(release)
    catalog.save(release, "flags", flags.observe())
    catalog.save(release, "protos", protos.observe(tree))
    catalog.save(release, "library", library.observe(tree))
    for client in bindings.READERS:
        if (tree / "clients" / client).exists():
            catalog.save(release, client, bindings.observe(client, tree / "clients" / client))
    catalog.save(release, "names", names.observe(tree))
    catalog.save(release, "answers", answers.common([answers.observe() for _ in range(RUNS)]))


def prepare(binary):
    # cluster.py reads these when it is imported.
    os.environ.update(FLOTILLA_BIN=str(binary), TEST_PORTS="1-79")
    sys.path += [str(HERE.parents[1] / "bench/harness"), str(HERE.parent / "cluster/support")]
    enter_namespace()


def main():
    if len(sys.argv) == 4 and sys.argv[1] == "--lagging":
        prepare(pathlib.Path(sys.argv[3]).resolve())
        importlib.import_module("lagging").record(sys.argv[2])
        return
    if len(sys.argv) not in (2, 3) or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    tree = pathlib.Path(sys.argv[2]).resolve() if len(sys.argv) == 3 else HERE.parents[1]
    prepare(tree / "build/release/cmd/flotilla")
    record(sys.argv[1], tree)


if __name__ == "__main__":
    main()
