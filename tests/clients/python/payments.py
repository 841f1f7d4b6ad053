"""Holds and idempotency keys in the Python client. paying_test.py provides the cluster."""

import concurrent.futures
import os
import subprocess
import unittest
import unittest.mock
import uuid

import flotilla
from flotilla import add, insert, put
from flotilla._attempt import Attempt


class Case(unittest.TestCase):
    def setUp(self):
        self.db = self.enterContext(flotilla.Client(timeout=60))
        self.key = f"python/{self._testMethodName}"
        self.payee = self.key + "/payee"
        self.db.write(put(self.key, "100"), put(self.payee, "0"))

    def balances(self):
        return [row.number for row in self.db.get_many([self.key, self.payee])]

    def refusal(self, call, *arguments, **options):
        with self.assertRaises(flotilla.Refused) as caught:
            call(*arguments, **options)
        return caught.exception


class Holds(Case):
    def reserve(self, name="", ttl=600):
        return self.db.hold(add(self.key, -30, minimum=0), on_confirm=[add(self.payee, 30)],
                            ttl=ttl, idempotency_key=self.key + name, result=name)

    def test_every_call_tells_what_became_of_a_hold(self):
        holds = {state: self.reserve(state, 1 if state == "lapsed" else 600)
                 for state in ("confirmed", "released", "lapsed")}
        self.db.confirm(holds["confirmed"].id)
        self.db.release(holds["released"].id)
        with self.db.watch(self.key, after=holds["lapsed"].version) as events:
            next(event for event in events if event.text == "70")
        for state, hold in holds.items():
            if state == "confirmed":
                again = self.reserve(state)
                self.assertEqual((again.id, again.result), (hold.id, state.encode()))
            else:
                again = self.refusal(self.reserve, state, 1 if state == "lapsed" else 600)
                self.assertEqual((again.reason, again.hold), ("ended", hold.id))
            self.assertEqual((hold.state, again.state, again.replayed), ("open", state, True))
            self.assertEqual(self.db.hold_status(hold.id), flotilla.HoldStatus(state, 0, ()))
            for call in self.db.release, self.db.confirm, lambda name: self.db.extend(name, 5):
                error = self.refusal(call, hold.name)
                self.assertEqual((error.reason, error.state), ("ended", state))
        self.assertEqual((self.balances(), self.db.hold_status(1).state), ([70, 30], "unknown"))

    def test_a_payee_cannot_spend_a_pending_transfer(self):
        hold = self.reserve()
        self.refusal(self.db.write, add(self.payee, -30, minimum=0))
        self.db.release(hold.id)
        self.assertEqual(self.balances(), [100, 0])

    def test_a_failed_step_leaves_the_hold_open(self):
        hold = self.reserve()
        self.db.put(self.payee, "closed")
        error = self.refusal(self.db.confirm, hold.id)
        self.assertEqual((error.reason, error.key.decode(), error.state),
                         ("not_a_number", self.payee, "open"))

    def test_a_key_confirms_one_hold(self):
        self.db.confirm(self.reserve("first").id, idempotency_key=self.key)
        error = self.refusal(self.db.confirm, self.reserve("second").id, idempotency_key=self.key)
        self.assertEqual((error.reason, error.state, self.balances()),
                         ("request_id_reused", "open", [40, 30]))

    def test_a_part_is_confirmed_once(self):
        hold = self.reserve()
        self.assertGreater(self.db.extend(hold.id, 6000), 600)
        status = self.db.hold_status(hold.id)
        self.assertEqual((status.time_left > 600, status.give_back),
                         (True, ((self.key.encode(), 30),)))
        self.assertRaises(flotilla.Invalid, self.db.confirm, hold.id, keep={})
        for replayed in False, True:
            done = self.db.confirm(hold.id, insert(f"journal/{uuid.uuid4()}", ""),
                                   keep={self.key: -20}, step_amounts=[(self.payee, 20)],
                                   idempotency_key=self.key + "/paid", fingerprint="20")
            self.assertEqual((done.replayed, self.balances()), (replayed, [80, 20]))

    def test_the_shell_and_the_client_take_one_name(self):
        def shell(*words):
            return subprocess.check_output([os.environ["FLOTILLA_BIN"], "hold", *words], text=True)

        shell("release", self.reserve().name)
        self.db.confirm(shell("reserve", "10m", "--add", f"{self.key} -1").strip())
        self.assertEqual(self.balances(), [99, 0])
        self.assertRaises(flotilla.Invalid, self.db.release, "17")


class Keys(Case):
    def pay(self, txn):
        if txn.get(self.key, for_update=True).number < 60:
            return "declined"
        txn.add(self.key, -60)
        return "paid"

    def pay_or_raise(self, txn):
        if self.pay(txn) == "declined":
            raise LookupError("no money")
        return "paid"

    def test_a_handler_with_a_new_journal_key_pays_once(self):
        def handler(_):
            entry = f"journal/{uuid.uuid4()}"
            return self.db.write(add(self.key, -50), insert(entry, "50"), idempotency_key=self.key,
                                 fingerprint="50", result=entry)

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            runs = list(pool.map(handler, range(8)))
        self.assertEqual(sorted((run.replayed, run.steps_differed) for run in runs),
                         [(False, False)] + [(True, True)] * 7)
        self.assertEqual(len({(run.version, run.numbers, run.result) for run in runs}), 1)
        self.assertEqual((self.db.get(runs[0].result).text, self.balances()), ("50", [50, 0]))

    def test_a_handler_that_takes_its_lock_anew_hears_that_it_has_paid(self):
        for replayed in False, True:
            with self.db.lock(self.key + "/lock") as lock:
                done = self.db.write(lock.guard, add(self.key, -50), idempotency_key=self.key)
            self.assertEqual((done.replayed, self.balances()), (replayed, [50, 0]))

    def test_a_refusal_is_final(self):
        first = self.refusal(self.db.write, add(self.key, -200, minimum=0),
                             idempotency_key=self.key)
        other = self.refusal(self.db.put, self.payee, "1", idempotency_key=self.key)
        self.assertEqual(other.reason, "mismatch")
        again = self.refusal(self.db.write, flotilla.if_exists(self.key),
                             add(self.key, -200, minimum=0), idempotency_key=self.key)
        self.assertEqual([(error.reason, error.key, error.replayed, error.steps_differed)
                          for error in (first, again)],
                         [("bound", self.key.encode(), False, False), ("bound", None, True, True)])
        for function in self.pay, lambda txn: txn.get(self.key).number / 0:
            self.assertEqual(
                self.refusal(self.db.transact, function, idempotency_key=self.key).reason, "bound")

    def test_a_transaction_that_declined_is_not_replayed_as_one_that_paid(self):
        def told(name):
            done = self.db.transact(self.pay, idempotency_key=self.key + name)
            return done.value, done.result, done.replayed

        self.assertEqual([told("a"), told("b"), told("a")],
                         [("paid", b"paid", False), ("declined", b"declined", False),
                          (None, b"paid", True)])
        self.db.put(self.key, "100")
        self.assertEqual((told("b"), self.balances()), ((None, b"declined", True), [100, 0]))

    def test_an_exception_is_not_recorded_and_an_earlier_commit_overrules_it(self):
        self.db.put(self.key, "0")
        self.assertRaises(LookupError, self.db.transact, self.pay_or_raise,
                          idempotency_key=self.key)
        self.db.put(self.key, "100")
        for replayed in False, True:
            done = self.db.transact(self.pay_or_raise, idempotency_key=self.key)
            self.assertEqual((done.result, done.replayed), (b"paid", replayed))

    def lose_a_commit(self, arrives):
        commit, losses = Attempt.commit, [flotilla.Unknown("lost")]

        async def lossy(attempt, result):
            outcome = await commit(attempt, result) if arrives or not losses else None
            if losses:
                raise losses.pop()
            return outcome

        return unittest.mock.patch.object(Attempt, "commit", lossy)

    def test_a_lost_commit_is_settled_by_another_run(self):
        for function in self.pay, self.pay_or_raise:
            for arrives in False, True:
                self.db.put(self.key, "100")
                with self.lose_a_commit(arrives):
                    done = self.db.transact(function, idempotency_key=uuid.uuid4().hex)
                self.assertEqual((done.result, done.replayed, self.balances()),
                                 (b"paid", arrives, [40, 0]))

    def test_an_exception_does_not_settle_a_commit_that_may_still_arrive(self):
        values = ["once"]
        with self.lose_a_commit(False), self.assertRaises(flotilla.Unknown) as caught:
            self.db.transact(lambda txn: values.pop(), idempotency_key=self.key)
        self.assertEqual((caught.exception.idempotency_key, caught.exception.request_id),
                         (self.key.encode(), None))

    def test_bad_arguments_change_nothing(self):
        db, key = self.db, self.key
        for options in ({"idempotency_key": ""}, {"idempotency_key": "k" * 257}, {"result": "r"},
                        {"idempotency_key": key, "request_id": key},
                        {"idempotency_key": key, "lease": 1},
                        {"idempotency_key": key, "result": bytes(1025)}):
            self.assertRaises(flotilla.Invalid, db.write, add(key, 1), **options)
        self.assertRaises(flotilla.Invalid, db.transact, self.pay, idempotency_key=key,
                          read_only=True)
        self.assertRaises(TypeError, db.transact, lambda txn: [self.pay(txn)], idempotency_key=key)
        self.assertEqual(self.balances(), [100, 0])


if __name__ == "__main__":
    unittest.main(verbosity=2)
