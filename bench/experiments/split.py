#!/usr/bin/python3
"""How long do writes wait while their range is split?

Compares the longest write around each of many splits with that of an equal period without one."""

import argparse
import math
import os
import statistics
import sys
import threading
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "bench", "harness"))

import cluster  # noqa: E402
import experiment  # noqa: E402
from floors import Figure, at_most, report  # noqa: E402

# Of the longest writes, at the 99th percentile. A merge takes three entries, and a tick between them.
PAUSE_MS_MAX = {"split": 50.0, "merge": 150.0}
LOOK_S = 0.25  # before and behind each split


def parse_arguments(verb, description):
    parser = argparse.ArgumentParser(prog=f"./dev bench {verb}", description=description)
    parser.add_argument(f"--{verb}s", dest="count", type=int, default=100, help="default 100")
    parser.add_argument("--writers", type=int, default=4, help="who write one key after the other; default 4")
    parser.add_argument("--json", help="file to write the last line to as well")
    return parser.parse_args()


class Writer(threading.Thread):
    """Puts keys on both sides of the next cut, in turn, and remembers how long each took."""

    def __init__(self, address, messages, services, grpc, number):
        super().__init__(daemon=True)
        self.stub = services.KeyValueStub(grpc.insecure_channel(address))
        self.put, self.number, self.over = messages.PutRequest, number, False
        self.cut, self.done = 0, []

    def run(self):
        i = 0
        while not self.over:
            key = f"k{self.cut + i % 2:05}/{self.number}".encode()
            began = time.monotonic()
            self.stub.Put(self.put(key=key, value=b"x" * 100, request_id=f"{self.number}-{i}".encode()), timeout=10)
            self.done.append((began, time.monotonic()))
            i += 1


def longest_ms(writers, at, until):
    """The longest write under way then."""
    return max((end - began) * 1000 for w in writers for began, end in list(w.done) if end > at and began < until)


def percentile(values, share):
    return sorted(values)[math.ceil(share * len(values)) - 1]  # nearest rank


def admin(c, verb, key):
    code, _, error = cluster.run(["admin", verb, "--key", key, "--placement", c.placement_address])
    assert code == 0, error


def measure(c, verb, arguments):
    import grpc
    messages, services = cluster.generated_client(c.directory)
    writers = [Writer(c.router_address, messages, services, grpc, i) for i in range(arguments.writers)]
    during, quiet, answers = [], [], []
    for writer in writers:
        writer.start()
    try:
        for i in range(arguments.count):
            for writer in writers:
                writer.cut = 2 * i
            key = f"k{2 * i + 1:05}"
            if verb == "merge":
                admin(c, "split", key)
                time.sleep(LOOK_S)
            time.sleep(LOOK_S)
            began = time.monotonic()
            admin(c, verb, key)
            answered = time.monotonic()
            time.sleep(LOOK_S)
            answers.append((answered - began) * 1000)
            during.append(longest_ms(writers, began, answered + LOOK_S))
            quiet.append(longest_ms(writers, began - LOOK_S, began))
            if (i + 1) % 20 == 0:
                print(f"{i + 1} {verb}s: longest write {statistics.median(during):.1f} ms in the median, "
                      f"{max(during):.1f} ms at most; without one {statistics.median(quiet):.1f} and {max(quiet):.1f}",
                      file=sys.stderr, flush=True)
    finally:
        for writer in writers:
            writer.over = True
        for writer in writers:
            writer.join(15)
    return {f"{verb}s": len(during), "writes": sum(len(w.done) for w in writers),
            f"{verb}_p50_ms": round(statistics.median(during), 2), f"{verb}_p99_ms": round(percentile(during, 0.99), 2),
            "quiet_p50_ms": round(statistics.median(quiet), 2), "quiet_p99_ms": round(percentile(quiet, 0.99), 2),
            "answer_p50_ms": round(statistics.median(answers), 2)}


def main(verb="split", description=__doc__):
    arguments = parse_arguments(verb, description)
    with cluster.Cluster(nodes=3, ranges=1, split_keys="") as c:
        figures = measure(c, verb, arguments)
    pause = Figure(f"{verb}_p99_ms", f"longest write around a {verb}, 99th percentile, ms", figures[f"{verb}_p99_ms"],
                   at_most(PAUSE_MS_MAX[verb]), f"{figures['quiet_p99_ms']} without one")
    return report([pause], fields=figures, json_path=arguments.json)


if __name__ == "__main__":
    experiment.run(main)
