"""The scenario `bounds`: a range begins directly behind a counter, in a mixed cluster.

Release 0.4.0 lets a journaled add look at the locks beyond that bound, so its replicas can differ.
A new leader must keep such adds out of the log until the upgrade is finalized."""

import contextlib
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import grpc

import cluster

COUNTER, BOUND = b"numbers/bob", b"numbers/bob\0"
LOAD_S = 4


class Bounds:
    def __init__(self, options):
        self.c = cluster.Cluster(nodes=3, split_keys="m,t", secure=False)
        for process in self.c.processes():
            process.program = options.release

    def add(self, key):
        return self.kv.Operation(key=key, add=self.kv.Add(delta=1, journal=True, escrow=True))

    def request(self, *operations, guards=()):
        return self.kv.WriteRequest(request_id=os.urandom(8), operations=operations, guards=guards)

    def send(self, request, timeout_s=30):
        """The refusal, or the text of the error."""
        try:
            return self.store.Write(request, timeout=timeout_s).refusal
        except grpc.RpcError as error:
            return error.details()

    @contextlib.contextmanager
    def locks_behind_the_bound(self):
        """As by transactions that have scanned from there."""
        guard = self.kv.Guard(key=BOUND, unchanged=self.kv.Unchanged(end=b"o", version=2**63))
        put = self.kv.Operation(key=b"a/audit", put=b"")
        stop, answers = threading.Event(), []

        def lock():
            while not stop.wait(0.01):
                answers.append(self.send(self.request(put, guards=[guard])))

        thread = threading.Thread(target=lock)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()
        assert self.kv.REFUSAL_NONE in answers, answers[:3]

    def add_under_locks(self, timeout_s):
        """Adds alone and in transfers. Returns each request with its answer."""
        end = time.monotonic() + LOAD_S

        def pay(number):
            sent = []
            while time.monotonic() < end:
                request = self.request(self.add(COUNTER), *[self.add(b"z")] * (number % 2))
                sent.append((request, self.send(request, timeout_s)))
            return sent

        with self.locks_behind_the_bound(), ThreadPoolExecutor(6) as pool:
            return [each for sent in pool.map(pay, range(6)) for each in sent]

    def lead_counter_at(self, index):
        home = next(each for each in self.c.status()["ranges"] if each["start"] == "m")
        self.c.admin("range", "transfer-leader", "--range", home["id"],
                     "--to-node", self.c.node_id(index))

    def upgrade(self, process):
        assert process.stop(120) == 0, process.tail()
        process.program = cluster.BIN
        process.start(120)
        self.c.wait_led(120)

    def expect_equal_replicas(self):
        code, out, err = cluster.run(["admin", "check", "--placement", self.c.placement_address])
        assert code == 0, out + err

    def run(self):
        c = self.c
        with c, cluster.grpc_channel(c.router_address) as channel:
            self.kv, services = cluster.generated_client(c.directory)
            self.store = services.KeyValueStub(channel)
            c.admin("range", "split", "--hex", "--key", BOUND.hex())
            self.upgrade(c.nodes[0])

            self.lead_counter_at(1)
            assert self.send(self.request(self.add(COUNTER))) == self.kv.REFUSAL_JOURNAL_BOUND
            self.expect_equal_replicas()
            yield "a new follower records what an old leader refuses"

            self.lead_counter_at(0)
            kept_out = self.add_under_locks(timeout_s=1)
            assert all(isinstance(answer, str) for _, answer in kept_out), kept_out
            assert any("and its journal" in answer for _, answer in kept_out), kept_out
            assert self.send(self.request(self.add(b"n"), self.add(b"z"))) == self.kv.REFUSAL_NONE
            self.expect_equal_replicas()
            yield "a new leader keeps the adds out of the log, and the replicas agree"

            for process in *c.members, *c.nodes[1:], c.router:
                self.upgrade(process)
            finalize = ["admin", "upgrade", "finalize", "--placement", c.placement_address]
            cluster.wait_until("it is finalized", lambda: cluster.run(finalize)[0] == 0, 120, 0.2)
            refused = self.add_under_locks(timeout_s=30)
            assert {answer for _, answer in refused} == {self.kv.REFUSAL_JOURNAL_BOUND}, refused
            self.expect_equal_replicas()
            yield "once it is finalized, all replicas record the refusals"

            c.admin("range", "merge", "--hex", "--key", BOUND.hex())
            assert all(self.send(request) == answer for request, answer in refused[:200])
            assert all(self.send(request) == self.kv.REFUSAL_NONE for request, _ in kept_out)
            for index in range(3):
                self.lead_counter_at(index)
                balance = self.store.Balance(self.kv.BalanceRequest(key=COUNTER), timeout=30)
                assert int(balance.sum) == len(kept_out), (index, balance)
            yield "after a merge, repeats count once, and the balance is the same at each leader"
