#!/usr/bin/python3
"""How transactions behave: their cost against one range, fairness and contention, writers beside a
scan, and orphan locks. ./dev bench compare has their speed against other systems.
Exit code 1 when a target is missed. Called by ./dev bench transactions."""

import argparse
import collections
import contextlib
import itertools
import os
import re
import statistics
import subprocess
import sys
import threading
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
os.environ.setdefault("FLOTILLA_BIN", os.path.join(ROOT, "build", "release", "cmd", "flotilla"))
sys.path[:0] = [os.path.join(ROOT, "bench", "harness"), os.path.join(ROOT, "bench", "compare")]

import cluster  # noqa: E402
import systems  # noqa: E402
from workloads import Load, Settings, describe, fill  # noqa: E402

CLIENTS = (1, 4, 16, 64, 256)
CONFLICTING_CLIENTS = (1, 4, 16, 64)
PATIENT = ["--timeout-ms", 30000]
ROOMY = ["--zipf", 0, "--limit", 10**15, *PATIENT]
UNCONTENDED_KEYS = 10_000_000
ORPHANS = 10000

# `met` is None where the row only informs.
Row = collections.namedtuple("Row", "what measured target met")


class Run:
    """What was measured so far: by name, a dict of figures for each round."""

    def __init__(self, options):
        self.options = options
        self.rounds = range(options.rounds)
        self.figures = collections.defaultdict(list)
        self.warm = set()

    @contextlib.contextmanager
    def system(self, kind, cuts=""):
        directory = os.path.join(self.options.directory, f"transactions-{kind.name}-{os.getpid()}")
        with contextlib.closing(kind(directory, cuts)) as system:
            yield system.start()

    def note(self, name, figures):
        self.figures[name].append(figures)
        print(f"{name}: {describe(figures)}", file=sys.stderr, flush=True)

    def load(self, system, name, workload, options, clients):
        load = Load(name, workload, options, clients=clients)
        warm_up_s = 0 if system in self.warm else self.options.warm_up_s
        self.warm.add(system)
        settings = Settings(seconds=self.options.seconds, warm_up_s=warm_up_s)
        self.note(f"{name}-{clients}", load.run(system, settings))

    def median(self, name, figure="per_s"):
        return statistics.median(figures[figure] for figures in self.figures[name])

    def rates(self, name, counts):
        return [self.median(f"{name}-{n}") for n in counts]


def ratio(what, figure, base, target, least=True):
    value = figure / base if base else float("inf")
    digits = 0 if least else 2
    return Row(what, f"{figure:,.{digits}f} / {base:,.{digits}f} = {value:.2f}",
               f"{'≥' if least else '≤'} {target}", value >= target if least else value <= target)


def listed(numbers):
    return "; ".join(f"{number:,.0f}" for number in numbers)


# ---- groups: each measures all its rounds, and returns its rows ----


def uncontended(run):
    """The same write of two puts: of neighbours, and of keys that lie half the key space apart."""
    keys = ["--keys", UNCONTENDED_KEYS, "--no-verify", "--pair-distance"]
    with run.system(systems.Flotilla, systems.cuts("put", 2, keys=UNCONTENDED_KEYS)) as own:
        for n, _ in itertools.product((1, 256), run.rounds):
            run.load(own, "one", "put", [*keys, 1], n)
            run.load(own, "two", "put", [*keys, UNCONTENDED_KEYS // 2], n)
    return [ratio("2 keys in 2 ranges / in one, 1 client, p50 ms", run.median("two-1", "p50_ms"),
                  run.median("one-1", "p50_ms"), 1.5, least=False),
            ratio("the same, 256 clients, uncontended, per s", run.median("two-256"),
                  run.median("one-256"), 0.35)]


def hot(run):
    """Clusters are fresh in each round, since every load verifies all rows."""
    for _ in run.rounds:
        with run.system(systems.Flotilla, systems.cuts("hot-issuer", 2, issuers=2)) as system:
            for n in CLIENTS:
                run.load(system, "escrow", "hot-pair", ROOMY, n)
    rates = run.rates("escrow", CLIENTS)
    share = min(run.median(f"escrow-{n}", "slowest_share") for n in CLIENTS)
    return [Row(f"hot pair with {listed(CLIENTS)} clients, per s", listed(rates), "", None),
            Row("the same, slowest client / median", f"{share:.2f}", "≥ 0.2", share >= 0.2)]


def conflicting(run):
    """Read-modify-write by the client, with guards; and by the ranges, as adds with results."""
    pair = ["--keys", 2, "--pair-distance", 1, "--read-modify-write", "--request-ids", *PATIENT]
    rows = []
    for name, workload, options, cuts in (
            ("get and guarded write", "put", pair, systems.cuts("put", 2, keys=2)),
            ("adds without escrow", "hot-pair", ["--no-escrow", *ROOMY],
             systems.cuts("hot-issuer", 2, issuers=2))):
        with run.system(systems.Flotilla, cuts) as system:
            for _, n in itertools.product(run.rounds, CONFLICTING_CLIENTS):
                run.load(system, name, workload, options, n)
        rates = run.rates(name, CONFLICTING_CLIENTS)
        rows.append(ratio(f"read-modify-write on one pair ({name}), 64 clients / its best, per s",
                          rates[-1], max(rates), 0.8))
    return rows


def one_range(_):
    return [Row("one-range workloads", "not here: `./dev bench compare`", "as before", None)]


def scan_once(address, keys, stop):
    """Reads all keys at one timestamp, as a user does, or until `stop` is set. Returns the rows."""
    command = [cluster.BIN, "scan", "--router", address, "--prefix", "kv/", "--at", "now"]
    rows = 0
    with subprocess.Popen(command, stdout=subprocess.PIPE, env=cluster.environment(), bufsize=0,
                          pipesize=1 << 20) as child:
        while chunk := child.stdout.read(1 << 20):
            rows += chunk.count(b"\n")
            if stop.is_set():
                child.kill()
                return rows
    if child.returncode != 0 or rows != keys:
        raise RuntimeError(f"the scan ended with {child.returncode} after {rows} of {keys} rows")
    return rows


def time_scans(run, name, address, until):
    """Of one scan after another, until that event is set."""
    keys, began, rows = run.options.keys, time.monotonic(), 0
    while not until.is_set():
        rows += scan_once(address, keys, until)
    run.note(name, {"rows_per_s": rows / (time.monotonic() - began)})


def scan(run):
    """The writers overwrite the keys that are scanned, through the same node."""
    keys = run.options.keys
    writes = ["--keys", keys, "--no-verify"]
    with run.system(systems.Flotilla, systems.cuts("put", 4, keys=keys)) as system:
        fill(system, Settings(), keys)
        address = f"127.0.0.1:{system.leader().port}"
        for _ in run.rounds:
            run.load(system, "writers", "put", writes, 64)
            written = threading.Event()
            beside = threading.Thread(target=time_scans,
                                      args=(run, "scan-beside", address, written))
            beside.start()
            try:
                run.load(system, "writers-beside", "put", writes, 64)
            finally:
                written.set()
                beside.join()
    if len(run.figures["scan-beside"]) < len(run.rounds):
        raise RuntimeError("a scan beside the writers has failed, see above")
    shared = run.median("scan-beside", "rows_per_s")
    return [ratio(f"64 writers beside a snapshot scan (at {shared:,.0f} rows/s) / alone, p99 ms",
                  run.median("writers-beside-64", "p99_ms"), run.median("writers-64", "p99_ms"),
                  1.3, least=False)]


def ask(*arguments):
    code, out, error = cluster.run(list(arguments))
    if code != 0:
        raise RuntimeError(error)
    return out


def resolve_orphans(run):
    """The router is killed under load. A reader then scans all issuers, through a node."""
    with run.system(systems.Flotilla, systems.cuts("hot-issuer", 4, issuers=256)) as system:
        node = f"127.0.0.1:{system.members[0].port}"

        def locks():
            page = ask("admin", "metrics", "--address", node)
            return int(re.search(r"^\w*range_locks (\d+)", page, re.M)[1])

        def left_enough():
            system.cluster.router.resume()
            time.sleep(0.03)  # of work
            system.cluster.router.pause()
            time.sleep(0.3)  # what it has sent is applied
            return locks() >= ORPHANS

        bench = system.cluster.bench("counterparties", *ROOMY, "--in-flight", 512,
                                     "--duration-s", 60)
        cluster.wait_until(f"there are {ORPHANS} locks", left_enough, 60)
        system.cluster.router.kill()
        bench.kill()
        count, began = locks(), time.monotonic()
        ask("scan", "--router", node, "--prefix", "issuer/", "--limit", 0)
        cluster.wait_until("no lock is left", lambda: locks() == 0)
        run.note("orphans", {"locks": count, "seconds": time.monotonic() - began})


def orphans(run):
    for _ in run.rounds:
        resolve_orphans(run)
    seconds = run.median("orphans", "seconds")
    return [Row(f"{run.median('orphans', 'locks'):,.0f} orphan locks resolved, s", f"{seconds:.2f}",
                "≤ 2", seconds <= 2)]


GROUPS = {group.__name__: group
          for group in (uncontended, hot, conflicting, one_range, scan, orphans)}


def main():
    parser = argparse.ArgumentParser(prog="./dev bench transactions", description=__doc__,
                                     formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("--groups", nargs="+", choices=GROUPS, default=list(GROUPS), help="of rows")
    parser.add_argument("--rounds", type=int, default=3, help="of all groups")
    parser.add_argument("--seconds", type=int, default=2, help="of each measurement")
    parser.add_argument("--warm-up-s", type=int, default=1, help="of each cluster")
    parser.add_argument("--keys", type=int, default=1_000_000, help="that are scanned")
    parser.add_argument("--directory", default=os.path.join(ROOT, "build"), help="for the data")
    options = parser.parse_args()
    if not systems.on_disk(options.directory):
        parser.error(f"{options.directory} lies in memory, where fsync costs nothing; "
                     "give --directory on a disk")
    run = Run(options)
    rows = [row for name in options.groups for row in GROUPS[name](run)]
    print("| | measured | target | |\n|---|---|---|---|")
    for row in rows:
        verdict = {True: "met", False: "MISSED", None: ""}[row.met]
        print(f"| {row.what} | {row.measured} | {row.target} | {verdict} |")
    return 1 if any(row.met is False for row in rows) else 0


if __name__ == "__main__":
    sys.exit(main())
