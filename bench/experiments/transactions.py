#!/usr/bin/python3
"""What do several ranges, contention, scans and orphan locks cost writers?

./dev bench compare has the speed of transactions against other systems. Takes four minutes."""

import argparse
import collections
import itertools
import os
import re
import statistics
import sys
import threading
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path[:0] = [os.path.join(ROOT, "bench", "harness"), os.path.join(ROOT, "bench", "compare")]

import cluster  # noqa: E402
import experiment  # noqa: E402
import systems  # noqa: E402
from experiment import say  # noqa: E402
from floors import Figure, at_least, at_most, report, shown  # noqa: E402
from workloads import Load, Settings, describe, fill, scan_all  # noqa: E402

CLIENTS = (1, 4, 16, 64, 256)
CONFLICTING_CLIENTS = (1, 4, 16, 64)
PATIENT = ["--timeout-ms", 30000]
ROOMY = ["--zipf", 0, "--limit", 10**15, *PATIENT]
UNCONTENDED_KEYS = 10_000_000
ORPHANS = 10000


class Run:
    """What was measured so far: by name, a dict of figures for each round."""

    def __init__(self, options):
        self.options = options
        self.rounds = range(options.rounds)
        self.figures = collections.defaultdict(list)
        self.warm = set()

    def system(self, kind, cuts=""):
        return systems.started(kind, self.options.directory, cuts)

    def note(self, name, figures):
        self.figures[name].append(figures)
        say(f"{name}: {describe(figures)}")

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


def ratio(name, what, figure, base, bounds):
    return Figure(name, what, figure / base if base else float("inf"), bounds, f"{shown(figure)} / {shown(base)}")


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
    return [ratio("two_ranges_p50", "2 keys in 2 ranges / in one, 1 client, p50 ms", run.median("two-1", "p50_ms"),
                  run.median("one-1", "p50_ms"), at_most(1.5)),
            ratio("two_ranges_rate", "the same, 256 clients, uncontended, per s", run.median("two-256"),
                  run.median("one-256"), at_least(0.35))]


def hot(run):
    """Clusters are fresh in each round, since every load verifies all rows."""
    for _ in run.rounds:
        with run.system(systems.Flotilla, systems.cuts("hot-issuer", 2, issuers=2)) as system:
            for n in CLIENTS:
                run.load(system, "escrow", "hot-pair", ROOMY, n)
    rates = run.rates("escrow", CLIENTS)
    share = min(run.median(f"escrow-{n}", "slowest_share") for n in CLIENTS)
    return [Figure("hot", f"hot pair with {listed(CLIENTS)} clients, best per s", max(rates), remark=listed(rates)),
            Figure("hot_slowest", "the same, slowest client / median", share, at_least(0.2))]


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
        rows.append(ratio(f"conflicting_{workload}", f"read-modify-write on one pair ({name}), 64 clients / its best, per s",
                          rates[-1], max(rates), at_least(0.8)))
    return rows


def one_range(_):
    return [Figure("one_range", "one-range workloads", None, remark="see `./dev bench compare`")]


def time_scans(run, name, address, until):
    """Of one scan after another, until that event is set."""
    keys, began, rows = run.options.keys, time.monotonic(), 0
    while not until.is_set():
        rows += scan_all(cluster.BIN, address, keys, until)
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
    return [ratio("beside_scan", f"64 writers beside a snapshot scan (at {shared:,.0f} rows/s) / alone, p99 ms",
                  run.median("writers-beside-64", "p99_ms"), run.median("writers-64", "p99_ms"),
                  at_most(1.3))]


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
    return [Figure("orphans", f"{run.median('orphans', 'locks'):,.0f} orphan locks resolved, s",
                   run.median("orphans", "seconds"), at_most(2))]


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
    parser.add_argument("--directory", type=systems.disk_directory, default=f"{ROOT}/build", help="for the data")
    options = parser.parse_args()
    run = Run(options)
    return report([figure for name in options.groups for figure in GROUPS[name](run)])


if __name__ == "__main__":
    experiment.run(main)
