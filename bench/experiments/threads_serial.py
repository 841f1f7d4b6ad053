"""The load `payments` of `./dev bench threads`: what limits a node with 32 processors?

A serial part is one thread, one mutex, or the engine's write queue. If it takes a share s of a
node's processor time, the node can keep at most 1 / s processors busy."""

import argparse
import collections
import contextlib
import pathlib
import statistics
import sys
from typing import NamedTuple

import cluster
import held_times
import measure
import systems
from floors import at_most, markdown_table

PROCESSORS = 32
NODES = 3
WORKERS, LOOPS, COMPACTIONS = PROCESSORS // 2, PROCESSORS // 4, PROCESSORS // 4  # the defaults
RANGES = 2 * WORKERS
CONNECTIONS = NODES * LOOPS
LARGEST_PERCENT = at_most(6, 3)
SHOWN_SHARE_MIN = 0.002
NAMED_MUTEXES = 100  # those that are held longest
TURN_LOCK = "worker/worker_run.c"  # a worker holds it while it runs, so it is that thread's time
QUEUE = "write queue"


class Usage(NamedTuple):
    threads: dict[tuple[str, str], int]  # nanoseconds, by kind and id
    held: held_times.Held


class Part(NamedTuple):
    """Of one node, per payment of the cluster. Of several threads or mutexes, the busiest."""

    us: float
    share: float
    all_share: float  # of all of its kind together
    takes: float = 0  # likewise


def thread_ns(pid: int) -> dict[tuple[str, str], int]:
    used = {}
    for task in pathlib.Path(f"/proc/{pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended
            name = (task / "comm").read_text().strip().rstrip("-0123456789")
            kind = "first loop" if task.name == str(pid) else name
            used[kind, task.name] = int((task / "schedstat").read_text().split()[0])
    return used


def parts_of(pid: int, probe: held_times.HeldTimes, usages: tuple[Usage, Usage],
             payments: int) -> dict[str, Part]:
    before, after = usages
    spent = collections.defaultdict[str, list[int]](list)
    for key, ns in after.threads.items():
        spent[f"thread: {key[0]}"].append(ns - before.threads.get(key, 0))
    total_ns = sum(sum(each) for each in spent.values())
    held = after.held.since(before.held)
    takes = collections.Counter[str]()
    longest = sorted(held.mutexes.values(), key=lambda mutex: -mutex.held_ns)[:NAMED_MUTEXES]
    for name, mutex in zip(probe.names(pid, longest), longest):
        if name != TURN_LOCK:
            spent[f"mutex: {name}"].append(mutex.held_ns)
            takes[f"mutex: {name}"] += mutex.takes
    queue = held.queue
    if queue.groups:
        steps = {"log": queue.log_ns, "memtables": queue.memtables_ns, "syncs": queue.sync_ns}
        spent[QUEUE], takes[QUEUE] = [sum(steps.values())], queue.writes
        takes[f"{QUEUE}: log"] = queue.groups
        spent.update({f"{QUEUE}: {step}": [ns] for step, ns in steps.items()})
    return {name: Part(max(each) / 1000 / payments, max(each) / total_ns, sum(each) / total_ns,
                       takes[name] / payments) for name, each in spent.items()}


def generator(c: cluster.Cluster, options: argparse.Namespace, *more: object) -> measure.Generator:
    where = ["--router", ",".join(f"127.0.0.1:{node.port}" for node in c.nodes)]
    return measure.Generator(None, "payments", [
        "--accounts", options.keys, "--identity", options.identity, "--no-verify", *more], where)


def measure_round(c: cluster.Cluster, probe: held_times.HeldTimes,
                  options: argparse.Namespace) -> list[dict[str, Part]]:
    """For each node."""
    pids = [node.child.pid for node in c.nodes if node.child]
    taken = {}

    def on_line(line: str) -> None:
        if line in ("measuring", "measured"):
            taken[line] = [Usage(thread_ns(pid), probe.read(pid)) for pid in pids]

    result = generator(c, options, "--no-open", "--clients", CONNECTIONS,
                       "--in-flight", options.payments_in_flight, "--warm-up-s", 1,
                       "--duration-s", options.seconds, "--timeout-ms", 30000,
                       ).run(options.seconds + 120, on_line)
    return [parts_of(pid, probe, (before, after), result["acked"])
            for pid, before, after in zip(pids, taken["measuring"], taken["measured"])]


def median_of(parts: list[Part]) -> Part:
    return Part(*(statistics.median(float(value) for value in field) for field in zip(*parts)))


def measure_parts(options: argparse.Namespace, clock: tuple[object, ...]) -> dict[str, Part]:
    """The medians over all rounds and nodes."""
    c = cluster.Cluster(
        nodes=NODES, split_keys=systems.cuts("payments", RANGES, keys=options.keys),
        clock=clock, node_options=(
            "--workers", WORKERS, "--loop-threads", LOOPS, "--compaction-threads", COMPACTIONS,
            "--memory", "8GiB", "--split-operations-per-s", 0))
    probe = held_times.HeldTimes(c.directory)
    for node in c.nodes:
        node.wrapper = probe.wrapper
    samples = []
    with c:
        generator(c, options, "--count", 1).run(600)
        for number in range(1, options.rounds + 1):
            print(f"round {number}: payments", file=sys.stderr, flush=True)
            samples += measure_round(c, probe, options)
    names = {name for sample in samples for name in sample}
    return {name: median_of([sample.get(name, Part(0, 0, 0)) for sample in samples])
            for name in names}


def print_parts(parts: dict[str, Part]) -> None:
    rows = [[name, f"{part.us:.1f}", f"{part.share:.1%}", f"{part.all_share:.1%}",
             f"{part.takes:.2f}" if part.takes else ""]
            for name, part in sorted(parts.items(), key=lambda item: -item[1].share)
            if part.share >= SHOWN_SHARE_MIN or name.startswith(QUEUE)]
    print(f"\npayments, with the threads of {PROCESSORS} processors, per payment and node\n")
    print(markdown_table(["Part", "Busiest, µs", "Its share", "All of its kind", "Times taken"],
                         rows))


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--payments-in-flight", type=int, default=64,
                        help=f"for each of {CONNECTIONS} connections (default 64)")
    parser.add_argument("--identity", default="scoped-key",
                        help="of a payment, as for `flotilla bench payments` (default scoped-key)")


def judge(options: argparse.Namespace, clock: tuple[object, ...]) -> dict[str, object]:
    parts = measure_parts(options, clock)
    print_parts(parts)
    largest = max(parts, key=lambda name: parts[name].share)
    percent = 100 * parts[largest].share
    print(f"\nlargest serial share: {largest}, {percent:.1f}%, enough for {100 / percent:.0f} "
          f"processors (at most {LARGEST_PERCENT.floor}%: {LARGEST_PERCENT.verdict(percent)})")
    if QUEUE not in parts:
        print("skipped: the write queue, which is seen only where RocksDB is a shared library; "
              "set DEV_LIBRARIES=system")
    return {"largest_serial_part": largest, "largest_serial_percent": round(percent, 1),
            "shares": {name: round(part.share, 4) for name, part in parts.items()
                       if part.share >= SHOWN_SHARE_MIN},
            "skipped": [] if QUEUE in parts else [QUEUE],
            "met": not LARGEST_PERCENT.missed(percent)}
