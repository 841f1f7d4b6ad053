#!/usr/bin/python3
"""Keys that an interactive transaction attaches to leases."""

import unittest

import cluster
from cluster import Cluster, wait_until

COMMIT: dict = {"commit": {}}


def write(key, lease=0, **action):
    return {"write": {"operations": [{"key": key, **(action or {"put": b"1"})}]}, "lease": lease}


class InTransactions(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        c = cls.enterClassContext(Cluster(nodes=1, split_keys="m"))
        cls.kv, services = cluster.generated_client(c.directory)
        channel = cls.enterClassContext(cluster.grpc_channel(c.router_address))
        cls.store = services.KeyValueStub(channel)

    def grant(self, ttl_ms=600_000):
        return self.store.GrantLease(self.kv.LeaseRequest(ttl_ms=ttl_ms), timeout=30).lease.id

    def revoke(self, lease):
        self.store.RevokeLease(self.kv.LeaseRequest(id=lease), timeout=30)
        return lease

    def stored(self, prefix):
        scan = self.kv.ScanRequest(start=prefix, end=prefix + b"\xff")
        page = self.store.Scan(scan, timeout=30)
        rows = list(page.rows)
        while page.more:  # a page may end early, as it does right after a revocation
            scan.page_token = page.next_page_token
            page = self.store.Scan(scan, timeout=30)
            rows += page.rows
        return {row.key[len(prefix):]: row.value for row in rows}

    def steps(self, *steps, **begin):
        requests = (self.kv.TransactRequest(**step) for step in ({"begin": begin}, *steps))
        return list(self.store.Transact(requests, timeout=30))

    def expect(self, state, *steps, **begin):
        outcome = self.steps(*steps, COMMIT, **begin)[-1].outcome
        self.assertEqual(self.kv.Outcome.State.Name(outcome.state), state, outcome.text)
        self.assertEqual(outcome.lease_ended, state == "ABORTED")
        return outcome

    def test_each_key_ends_with_the_lease_of_its_last_write(self):
        one, two = self.grant(), self.grant()
        self.expect("COMMITTED", {"get": {"key": b"a/one"}, "for_update": True},
                    write(b"a/one", one), write(b"a/two", two, insert=b"2"), write(b"a/plain"),
                    write(b"a/moved", one), write(b"a/moved", two),
                    write(b"a/freed", one), write(b"a/freed"),
                    write(b"a/added", one), write(b"a/added", add={"delta": 4}),
                    write(b"a/late"), write(b"a/late", one),
                    write(b"a/gone", one), write(b"a/gone", remove={}), write(b"z/one", one))
        keys = self.store.GetLease(self.kv.LeaseRequest(id=one, with_keys=True), timeout=30).keys
        self.assertEqual(keys, [b"a/late", b"a/one", b"z/one"])
        permanent = {b"plain": b"1", b"freed": b"1", b"added": b"5"}
        self.revoke(one)
        self.assertEqual(self.stored(b"a/"), {**permanent, b"two": b"2", b"moved": b"1"})
        self.revoke(two)
        self.assertEqual((self.stored(b"a/"), self.stored(b"z/")), (permanent, {}))

    def test_a_key_expires(self):
        lease = self.grant(2000)
        self.expect("COMMITTED", write(b"b/brief", lease))
        wait_until("the key is gone", lambda: not self.stored(b"b/"))

    def test_reads_show_the_writes_and_no_other_row(self):
        lease = self.grant()
        answers = self.steps(write(b"zz/1", lease, insert=b"own"), {"get": {"key": b"zz/1"}},
                             {"scan": {"start": b"zz"}}, COMMIT)
        self.assertEqual(answers[2].read.get.value, b"own")
        self.assertEqual([(row.key, row.value) for row in answers[3].read.scan.rows],
                         [(b"zz/1", b"own")])
        self.assertEqual(answers[4].outcome.state, self.kv.Outcome.COMMITTED)

    def test_an_ended_lease_writes_nothing_and_uses_up_neither_id_nor_key(self):
        ended = self.revoke(self.grant())
        for name, begin in ((b"c/", {"request_id": b"c"}), (b"d/", {"idempotency_key": b"d"})):
            for reads in ([], [{"get": {"key": name}}]):
                self.expect("ABORTED", *reads, write(name + b"plain"),
                            write(name + b"live", self.grant()), write(name + b"k", ended), **begin)
            self.assertEqual(self.stored(name), {})
            lease = self.grant()
            self.assertFalse(self.expect("COMMITTED", write(name, lease), **begin).replayed)
            self.revoke(lease)
            self.assertTrue(self.expect("COMMITTED", write(name, lease), **begin).replayed)
            self.assertEqual(self.stored(name), {})

    def test_a_lease_may_end_while_the_transaction_is_open(self):
        lease = self.grant()

        def steps():
            yield from ({"begin": {}}, {"get": {"key": b"e/"}}, write(b"e/", lease))
            wait_until("the write is answered", lambda: len(answers) == 3)
            self.revoke(lease)
            yield COMMIT
        answers = []
        for answer in self.store.Transact((self.kv.TransactRequest(**s) for s in steps()), 30):
            answers.append(answer)
        self.assertTrue(answers[-1].outcome.lease_ended)
        self.assertEqual(self.stored(b"e/"), {})

    def test_a_dropped_write_needs_no_lease(self):
        self.expect("COMMITTED", write(b"f/kept"), write(b"f/dropped", 404, insert=b"1"),
                    {"roll_back_to": 1})
        self.assertEqual(self.stored(b"f/"), {b"kept": b"1"})

    def test_an_insert_is_refused_as_without_a_lease(self):
        lease = self.grant()
        self.expect("COMMITTED", write(b"g/taken"))
        outcome = self.expect("REFUSED", write(b"g/new", lease, insert=b"2"),
                              write(b"g/taken", lease, insert=b"2"))
        self.assertEqual((outcome.refusal, outcome.key), (self.kv.REFUSAL_EXISTS, b"g/taken"))
        self.revoke(lease)
        self.assertEqual(self.stored(b"g/"), {b"taken": b"1"})

    def test_wrong_steps_and_limits(self):
        lease = self.grant()
        self.expect("INVALID", {"get": {"key": b"h/"}, "lease": lease})
        self.expect("INVALID", write(b"h/", lease, remove={}))
        self.expect("INVALID", write(b"h/", lease), read_only=True)
        for count, state in ((2600, "TOO_LARGE"), (2400, "COMMITTED")):
            puts = [{"key": b"h/%d" % i, "put": b"1"} for i in range(count)]
            self.expect(state, {"write": {"operations": puts}, "lease": lease},
                        step_timeout_us=25_000_000)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
