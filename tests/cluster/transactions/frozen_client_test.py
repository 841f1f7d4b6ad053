#!/usr/bin/python3
"""A client of the stream that freezes loses its locks for update, and its places in their queues.
One that only thinks keeps them, and status says who waits."""

# Takes about 15 s.

import os
import pathlib
import signal
import subprocess
import sys
import unittest
from concurrent.futures import ThreadPoolExecutor

import cluster
from cluster import Cluster, wait_until
from proxy import local_ports_of

ESTABLISHED = "01"

# Locks the key, and queues for it and for "kept" in further transactions. Commits at a line of
# input.
HOLDER = """
import sys, threading
import flotilla
address, key, waiters = sys.argv[1], sys.argv[2], int(sys.argv[3])
db = flotilla.Client(address)
def queue(key):
    db.transact(lambda txn: txn.get(key, for_update=True), timeout=120)
def add(txn):
    global attempts
    attempts += 1
    row = txn.get(key, for_update=True)
    if attempts == 1:
        for wanted in [key, "kept"] * waiters:
            threading.Thread(target=queue, args=[wanted], daemon=True).start()
        print("locked", flush=True)
        sys.stdin.readline()
    txn.put(key, (row.value if row else b"") + b"h")
attempts = 0
db.transact(add, timeout=120)
print(attempts, db.get(key).value.decode(), flush=True)
sys.stdin.readline()
"""


def is_connected(process):
    ports = local_ports_of(process.pid)
    rows = (line.split() for table in pathlib.Path("/proc/net").glob("tcp*")
            for line in table.read_text().splitlines()[1:])
    return any(int(row[1].split(":")[1], 16) in ports and row[3] == ESTABLISHED for row in rows)


class FrozenClient(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster(nodes=1, ranges=1))
        self.kv, services = cluster.generated_client(self.cluster.directory)
        channel = self.enterContext(cluster.grpc_channel(self.cluster.router_address))
        self.store = services.KeyValueStub(channel)
        self.pool = self.enterContext(ThreadPoolExecutor(1))

    def holder(self, key, waiters=0):
        path = os.path.join(cluster.ROOT, "clients", "python")
        process = self.enterContext(subprocess.Popen(
            [sys.executable, "-B", "-c", HOLDER, self.cluster.router_address, key, str(waiters)],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            env={**cluster.environment(), "PYTHONPATH": path}))
        self.addCleanup(process.kill)
        self.assertEqual(process.stdout.readline(), "locked\n")
        return process

    def put(self, key):
        self.store.Put(self.kv.PutRequest(key=key, value=b"w"), timeout=60)

    def lock(self, key):
        steps = [self.kv.TransactRequest(begin=self.kv.Begin()),
                 self.kv.TransactRequest(get=self.kv.GetRequest(key=key), for_update=True),
                 self.kv.TransactRequest(commit=self.kv.Commit())]
        return list(self.store.Transact(iter(steps), timeout=60))[-1].outcome.state

    def await_waits(self, *keys):
        wait_until(f"the waits are for {keys}", lambda: sorted(keys) == sorted(
            wait["key"] for wait in self.cluster.admin("contention")["waits"]), poll_s=0.2)

    def commit(self, holder):
        print(file=holder.stdin, flush=True)
        return holder.stdout.readline().split()

    def test_loses_its_locks_while_a_thinking_one_keeps_them(self):
        thinking = self.holder("kept")
        waiter = self.pool.submit(self.lock, b"kept")
        frozen, alone = self.holder("hot", waiters=4), self.holder("unwanted")
        self.await_waits("kept", *["hot", "kept"] * 4)
        for process in (frozen, alone):
            process.send_signal(signal.SIGSTOP)
        self.assertEqual(self.lock(b"hot"), self.kv.Outcome.COMMITTED)
        self.await_waits("kept")
        # rpc/kv/txn/session.c asserts that its timers add up to the five seconds that are promised.
        self.assertTrue(is_connected(frozen), "only the end of its connection has freed the lock")
        self.put(b"hot")

        status = self.cluster.wait_status("status names the lock", lambda s: s["notes"][0]["node"])
        self.assertIn("lock for update", status["notes"][0]["what"])
        self.assertEqual(status["nodes"][0]["stalls"][0]["cause"], "update_lock")
        self.assertTrue(status["healthy"], status["findings"])
        self.assertFalse(waiter.done())
        self.assertEqual(self.commit(thinking), ["1", "h"])
        self.assertEqual(waiter.result(), self.kv.Outcome.COMMITTED)

        for process in (frozen, alone):
            process.send_signal(signal.SIGCONT)
        self.assertEqual(self.commit(frozen), ["2", "wh"])
        self.assertEqual(self.commit(alone)[1], "h")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
