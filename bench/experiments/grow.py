#!/usr/bin/python3
"""Does a range split as it grows, and merge again as it empties?

Writes two gigabytes into one range while nodes are killed, reads all of it back, and deletes it."""

import argparse
import os
import random
import sys
import time

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.insert(0, os.path.join(ROOT, "bench", "harness"))

import cluster  # noqa: E402
import experiment  # noqa: E402
from floors import Figure, at_most, report  # noqa: E402

VALUE_BYTES = 4096
DOWN_S = 4  # how long a killed node is away
SHRINK_S_MAX = 600
RANGES_LEFT_MAX = 2
# Seconds instead of minutes, so that one can watch it.
NODE_OPTIONS = ["--retention-s", 10, "--testing-short-retention"]
MERGE_AFTER = "10s"


def parse_arguments():
    parser = argparse.ArgumentParser(prog="./dev bench grow", description=__doc__)
    parser.add_argument("--mib", type=int, default=2048, help="data to write; default 2048")
    parser.add_argument("--kills", type=int, default=4, help="nodes killed on the way, one at a time; default 4")
    parser.add_argument("--json", help="file to write the last line to as well")
    return parser.parse_args()


class Growth:
    def __init__(self, c, arguments):
        self.c, self.arguments = c, arguments
        self.began, self.ranges, self.killed = time.monotonic(), 0, 0

    def say(self, text):
        print(f"{time.monotonic() - self.began:6.0f} s  {text}", file=sys.stderr, flush=True)

    def look(self):
        status = self.c.status()
        if status and len(status["ranges"]) != self.ranges:
            self.ranges = len(status["ranges"])
            self.say(f"{self.ranges} ranges")

    def kill_one(self):
        number = random.randrange(len(self.c.nodes))
        self.killed += 1
        self.say(f"SIGKILL to node {number + 1}")
        self.c.nodes[number].kill()
        time.sleep(DOWN_S)
        self.c.nodes[number].start(60)

    def empty(self):
        kv, services = cluster.generated_client(self.c.directory)
        import grpc
        store = services.KeyValueStub(grpc.insecure_channel(self.c.router_address))
        self.say("all is read back; deleting it")
        start, more = b"", True
        while more:
            page = store.Scan(kv.ScanRequest(start=start, keys_only=True, row_limit=1000), timeout=60)
            deletions = [kv.Operation(key=row.key, remove=kv.Remove()) for row in page.rows]
            if deletions:
                store.Write(kv.WriteRequest(operations=deletions, request_id=b"from " + start), timeout=60)
            start, more = page.resume, page.more
        self.say("all is deleted")

    def wait_until_few(self):
        began = time.monotonic()
        while self.ranges > RANGES_LEFT_MAX and time.monotonic() < began + SHRINK_S_MAX:
            time.sleep(2)
            self.look()
        return round(time.monotonic() - began)

    def run(self):
        keys = self.arguments.mib * (1 << 20) // VALUE_BYTES
        load = self.c.bench("put", "--keys", keys, "--count", keys, "--value-bytes", VALUE_BYTES, "--distribution",
                            "sequential", "--duration-s", 3600, "--clients", 8, "--request-ids", "--timeout-ms", 20000)
        while load.running():
            time.sleep(2)
            self.look()
            if self.killed < self.arguments.kills and self.ranges >= 4 * (self.killed + 1):
                self.kill_one()
        figures = self.c.finish_bench(load)
        self.look()
        most = self.ranges
        self.empty()
        shrunk_s = self.wait_until_few()
        return {"mib": self.arguments.mib, "ranges": most, "killed": self.killed,
                "ranges_left": self.ranges, "shrunk_s": shrunk_s,
                **{name: figures[name] for name in ("acked", "unknown", "puts_per_s", "p99_ms", "longest_gap_ms")}}


def main():
    arguments = parse_arguments()
    with cluster.Cluster(nodes=3, ranges=1, split_keys="", schedulers=True, node_options=NODE_OPTIONS) as c:
        c.admin("settings", "set", "merge-after", MERGE_AFTER)
        figures = Growth(c, arguments).run()
    left = Figure("ranges_left", "ranges that are left", figures["ranges_left"], at_most(RANGES_LEFT_MAX))
    return report([left], fields=figures, json_path=arguments.json)


if __name__ == "__main__":
    experiment.run(main)
