#!/usr/bin/python3
"""What a client is told about a request id is true of that id, and invites no second booking."""

# Takes about 10 s.

import os
import subprocess
import sys
import unittest
from unittest import mock

import cluster
from cluster import Cluster

c = kv = store = example = None


def get(key):
    return store.Get(kv.GetRequest(key=key), timeout=30).value


def add(request_id, *keys, timeout=30):
    operations = [{"key": key, "add": {"delta": 1}} for key in keys]
    return store.Write(kv.WriteRequest(request_id=request_id, operations=operations),
                       timeout=timeout)


def status(request_id, anchor=b""):
    return store.Status(kv.OutcomeRequest(request_id=request_id, anchor=anchor), timeout=30)


class SeatTaken(Exception):
    pass


def book(seat, **options):
    def body(txn):
        if txn.get(seat):
            raise SeatTaken
        txn.write(seat, put=b"taken")
        return "booked"
    return example.run(store, body, **options)[0]


class Answers(unittest.TestCase):
    def test_a_failed_retry_of_a_done_write_speaks_for_itself(self):
        def failure():
            try:
                add(b"pay", b"account", timeout=1)
            except example.grpc.RpcError as error:
                return "changed" in error.details() and error.details()
            self.fail("it has passed the lock")
        self.assertTrue(add(b"pay", b"account").version)
        with example.Transaction(store) as holder:
            holder.get(b"account", for_update=True)
            text = cluster.wait_until("the router answers before the deadline", failure)
        self.assertIn("this attempt changed nothing; retry with the same request id", text)
        self.assertNotIn("nothing was changed", text)
        self.assertTrue(add(b"pay", b"account").replayed)

    def test_status_names_what_it_speaks_of(self):
        add(b"asked", b"asked/key")
        self.assertIn("nothing about a Put, Delete or Write", status(b"asked").text)
        elsewhere = status(b"asked", b"z/wrong")
        self.assertEqual(elsewhere.key, b"z/wrong")
        self.assertRegex(elsewhere.text, "anchor .?z/wrong.*nothing about a request with another")
        self.assertEqual(status(b"asked", b"asked/key").state, kv.Outcome.COMMITTED)
        self.assertTrue(add(b"asked", b"asked/key").replayed)

    def test_status_gives_no_verdict_at_an_anchor_that_may_be_wrong(self):
        add(b"wrote", b"wrote/key")
        book(b"seat/asked", request_id=b"booked")
        for asked in (b"wrote", b""), (b"wrote", b"z/wrong"), (b"booked", b"seat/asked"):
            answer = status(*asked)
            self.assertEqual(answer.state, kv.Outcome.UNKNOWN, asked)
            self.assertTrue(answer.absent_at_anchor, asked)
        for asked in (b"wrote", b"wrote/key"), (b"booked", b"booked"), (b"booked", b""):
            self.assertEqual(status(*asked).state, kv.Outcome.COMMITTED, asked)
        self.assertEqual(status(b"never", b"never").state, kv.Outcome.ABORTED)

    def test_a_write_and_a_transaction_do_not_pass_for_each_other(self):
        for write_far in (False, True):
            for txn_far in (False, True):
                name = b"%d%d" % (write_far, txn_far)
                first, second = b"a/write-first" + name, b"a/txn-first" + name
                others = [b"z/other"] * write_far
                seat = (b"z/seat" if txn_far else b"a/seat") + name
                self.assertTrue(add(first, first, *others).version)
                with self.assertRaises(example.Failed) as failed:
                    book(seat, request_id=first)
                self.assertEqual(failed.exception.outcome.refusal, kv.REFUSAL_REQUEST_ID_REUSED)
                self.assertEqual(get(seat), b"")
                self.assertEqual(book(seat, request_id=second), "booked")
                self.assertEqual(add(second, second, *others).refusal,
                                 kv.REFUSAL_REQUEST_ID_REUSED)


class Examples(unittest.TestCase):
    def lose_first_commit(self, arrives):
        """Its answer is lost, or it is held up. Returns a list that will have its transaction."""
        commit, held = example.Transaction.commit, []
        leave = example.Transaction.__exit__

        def lossy(txn):
            if held:
                return commit(txn)
            held.append(txn)
            if arrives:
                commit(txn)
            raise example.Failed(txn, kv.Outcome(state=kv.Outcome.UNKNOWN))

        def leave_unless_held(txn, *_):
            if txn not in held:
                leave(txn)
        self.enterContext(mock.patch.multiple(example.Transaction, commit=lossy,
                                              __exit__=leave_unless_held))
        self.addCleanup(lambda: leave(held[0]))
        return held

    def test_a_commit_without_an_answer_is_settled_before_the_body_runs_again(self):
        self.lose_first_commit(arrives=True)
        self.assertIsNone(book(b"seat/unheard"))
        self.assertEqual(get(b"seat/unheard"), b"taken")

    def test_a_commit_that_is_late_is_kept_out_once_the_caller_hears_of_a_failure(self):
        held = self.lose_first_commit(arrives=False)

        def body(txn):
            txn.get(b"seat/late")
            if held:
                raise SeatTaken
            txn.write(b"seat/late", put=b"taken")
        self.assertRaises(SeatTaken, example.run, store, body)
        self.assertRaisesRegex(example.Failed, "CONFLICT", held[0].commit)
        self.assertEqual(get(b"seat/late"), b"")

    def test_a_second_run_under_the_id_finds_the_first(self):
        self.assertEqual(book(b"seat/twice", request_id=b"mine"), "booked")
        self.assertIsNone(book(b"seat/twice", request_id=b"mine"))
        self.assertRaises(SeatTaken, book, b"seat/twice", request_id=b"theirs")
        self.assertEqual(book(b"seat/next", request_id=b"theirs"), "booked")

    def test_what_is_no_amount_moves_nothing(self):
        in_c = os.path.join(os.path.dirname(cluster.BIN), "..", "examples", "transfer")
        certs = [c.certs("root")] if c.secure else []
        balances = {b"rich": b"1000000", b"sloppy": b"250,000"}
        for key, value in balances.items():
            store.Put(kv.PutRequest(key=key, value=value), timeout=30)
        wrong = [("rich", amount) for amount in ("-5", "0", "250,000", "2.5", "1_0", "9" * 19)]
        for source, amount in [*wrong, ("sloppy", "5")]:
            words = [c.router_address, source, "poor", amount]
            for command in [in_c, *words], [example.__file__, *words, *certs]:
                done = subprocess.run(command, capture_output=True, text=True, timeout=60,
                                      env={**cluster.environment(),
                                           "PYTHONPATH": c.path("generated")}, check=False)
                self.assertNotEqual(done.returncode, 0, command)
                self.assertRegex(done.stderr, "number|above 0")
        self.assertEqual([get(key) for key in (*balances, b"poor")], [*balances.values(), b""])


def main():
    global c, kv, store, example
    with Cluster(nodes=1, split_keys="m") as c:
        kv, services = cluster.generated_client(c.directory)
        sys.dont_write_bytecode = True
        sys.path.insert(0, os.path.join(cluster.ROOT, "examples"))
        import transfer
        example = transfer
        with cluster.grpc_channel(c.router_address) as channel:
            store = services.KeyValueStub(channel)
            assert unittest.main(exit=False).result.wasSuccessful()


if __name__ == "__main__":
    sys.exit(main())
