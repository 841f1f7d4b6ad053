#!/usr/bin/python3
"""Requests that look at much and show little: scans over a queue whose rows are all done with, and a
write that is guarded by an interval. Nobody else's writes fail, and who scans gets to the end,
whatever its deadlines. That no turn takes long is counted by tests/range/bounded_test.c."""

# Takes about 15 s.
# Only in CI: it keeps a processor busy for long.
# Loads the machine: its scans take all processors.

import sys
import threading
import time
import unittest

import cluster
from cluster import Cluster

ROWS, PER_WRITE = 100000, 5000
LIVE_ROWS = 25000  # more than a write has steps
SCANNERS = 8
OTHERS = (b"k/other", b"s/other", b"z/other")  # in ranges of their own
# A node skips the deleted keys that it has passed once, so each direction has a queue of its own.
FORWARD, REVERSE = b"q1", b"q2"

kv = c = stub = grpc = services = None


def scan_all(store, timeout_s, reverse=False, queue=b"q"):
    """Page after page; a page that ran out of time goes on where it says. On a busy machine no
    answer may come back in time: then the deadline grows."""
    start, end, rows = queue + b"/", queue + b"0", []
    while True:
        try:
            page = store.Scan(kv.ScanRequest(start=start, end=end, reverse=reverse, row_limit=10), timeout=timeout_s)
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.DEADLINE_EXCEEDED:
                raise
            timeout_s *= 1.2
            continue
        rows += [row.key for row in page.rows]
        if not page.more:
            return rows
        start, end = (start, page.resume) if reverse else (page.resume, end)


class Poller(threading.Thread):
    """Writes to another range all the time; remembers how long the slowest took, and what failed."""

    def __init__(self, key):
        super().__init__(daemon=True)
        self.key, self.worst_s, self.failed, self.done = key, 0.0, [], False
        self.start()

    def run(self):
        while not self.done:
            begun = time.monotonic()
            try:
                stub.Put(kv.PutRequest(key=self.key, value=b"v"), timeout=10)
            except grpc.RpcError as error:
                self.failed.append(str(error.code()))
            self.worst_s = max(self.worst_s, time.monotonic() - begun)
            time.sleep(0.02)

    def finish(self):
        self.done = True
        self.join(30)


class BoundedWork(unittest.TestCase):
    def test_scans_over_deleted_rows_hold_up_nobody(self):
        pollers = [Poller(key) for key in OTHERS]
        found, failed = [], []

        def scanner(number):
            with cluster.grpc_channel(c.router_address) as channel:
                store = services.KeyValueStub(channel)
                try:
                    found.append(scan_all(store, 30, reverse=bool(number % 2)))
                except grpc.RpcError as error:
                    failed.append(error.details())

        scanners = [threading.Thread(daemon=True, target=scanner, args=(n,)) for n in range(SCANNERS)]
        for thread in scanners:
            thread.start()
        for thread in scanners:
            thread.join(120)
        for poller in pollers:
            poller.finish()
        print("slowest put elsewhere:", {p.key: round(p.worst_s, 3) for p in pollers}, file=sys.stderr)
        self.assertEqual(failed, [])
        self.assertEqual(found, [[b"q/live"]] * SCANNERS)
        self.assertEqual([p.failed for p in pollers], [[]] * len(pollers))

    def test_a_scan_gets_on_whatever_its_deadlines(self):
        for queue in (FORWARD, REVERSE):
            self.assertEqual(scan_all(stub, 0.01, queue == REVERSE, queue), [queue + b"/live"])

    def test_a_write_is_guarded_by_an_interval_of_any_size(self):
        def guarded(start, end, version):
            return stub.Write(kv.WriteRequest(
                guards=[kv.Guard(key=start, unchanged=kv.Unchanged(end=end, version=version))],
                operations=[kv.Operation(key=start[:2] + b"live", put=b"seen")]), timeout=20)
        before = stub.Put(kv.PutRequest(key=OTHERS[0], value=b"v"), timeout=20).version
        self.assertEqual(guarded(b"r/", b"r0", before).refusal, kv.REFUSAL_NONE)
        self.assertEqual(guarded(b"q/", b"q0", before).refusal, kv.REFUSAL_NONE)
        for prefix in (b"r", b"q"):
            refused = guarded(prefix + b"/", prefix + b"0", before)
            self.assertEqual((refused.refusal, refused.written_key), (kv.REFUSAL_GUARD, prefix + b"/live"))


def fill_queue(queue):
    """A leader remembers what a large write deletes, up to the first live key. So the second key of
    each write goes last, and the scans have to walk."""
    def write(numbers, **what):
        operations = [kv.Operation(key=b"%s/%09d" % (queue, n), **what) for n in numbers]
        stub.Write(kv.WriteRequest(operations=operations), timeout=20)

    for first in range(0, ROWS, PER_WRITE):
        write(range(first, first + PER_WRITE), put=b"x" * 16)
    for first in range(0, ROWS, PER_WRITE):
        write([first, *range(first + 2, first + PER_WRITE)], remove=kv.Remove())
    write(range(1, ROWS, PER_WRITE), remove=kv.Remove())
    stub.Put(kv.PutRequest(key=queue + b"/live", value=b"1"), timeout=20)


def fill():
    for queue in (b"q", FORWARD, REVERSE):
        fill_queue(queue)
    for first in range(0, LIVE_ROWS, PER_WRITE):
        puts = [kv.Operation(key=b"r/%09d" % n, put=b"x") for n in range(first, first + PER_WRITE)]
        stub.Write(kv.WriteRequest(operations=puts), timeout=20)


def main():
    global kv, c, stub, grpc, services
    with Cluster(nodes=3, split_keys="k,q,r,z", clock=cluster.PATIENT_CLOCK) as c_:
        c = c_
        kv, services = cluster.generated_client(c.directory)
        import grpc as grpc_
        grpc = grpc_
        channel = cluster.grpc_channel(c.router_address)
        stub = services.KeyValueStub(channel)
        fill()
        result = unittest.main(verbosity=2, exit=False).result
        channel.close()
        assert result.wasSuccessful()


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(main())
