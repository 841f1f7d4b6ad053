"""A ledger's calls in the Python client. python_ledger_test.py provides the cluster."""

import asyncio
import contextlib
import dataclasses
import datetime
import unittest
import unittest.mock

import flotilla
from flotilla import add, insert, put, tuples
from flotilla._attempt import Attempt
from payments import Case

WIDE = 10**30 + 1
MILLISECOND = datetime.timedelta(milliseconds=1)


class Journals(Case):
    def test_wide_numbers_come_back_whole(self):
        done = self.db.write(add(self.key, WIDE, wide=True), add(self.payee, 1))
        self.assertEqual(done.numbers, (WIDE + 100, 1))
        error = self.refusal(self.db.write, add(self.key, 1, maximum=WIDE, wide=True))
        self.assertEqual((error.reason, error.number), ("bound", WIDE + 100))
        self.assertEqual(self.refusal(self.db.write, add(self.key, 1)).reason, "overflow")
        for arguments in (2**63,), (1, -2**63 - 1):
            self.assertRaisesRegex(flotilla.Invalid, "wide=True", add, self.key, *arguments)
        self.assertRaises(flotilla.Invalid, add, self.key, 2**127, wide=True)

    def test_an_empty_note_leaves_an_entry_too(self):
        key = self.key + "/new"
        self.db.write(add(key, 1, note=""))
        self.db.transact(lambda txn: txn.add(key, 2, note=b""))
        self.assertEqual([entry.sum for entry in self.db.statement(key).entries], [1, 3])

    def test_a_statement_goes_either_way_by_version_or_time(self):
        key = self.key + "/new"
        first = self.db.write(add(key, 1, journal=True), add(key, 2, note="two")).version
        last = self.db.transact(lambda txn: txn.add(key, 4, note="four")).version
        page = self.db.statement(key, newest_first=True, limit=2)
        rest = self.db.statement(key, newest_first=True, limit=2, cursor=page.cursor)
        self.assertEqual(page.entries + rest.entries, (
            flotilla.Entry(last, 0, 4, 7, b"four", False, False),
            flotilla.Entry(first, 1, 2, 3, b"two", False, False),
            flotilla.Entry(first, 0, 1, 1, b"", False, False)))
        self.assertEqual((page.closing.sum, rest.closing, rest.cursor), (7, None, None))
        began, ended = rest.entries[0].time, page.entries[0].time
        self.assertLess(abs(datetime.datetime.now(datetime.UTC) - ended).total_seconds(), 60)
        for options, sums in (({"after": first}, [7]), ({"until": first}, [1, 3]),
                              ({"after": ended}, []),
                              ({"after": began - MILLISECOND, "until": ended}, [1, 3, 7])):
            self.assertEqual([e.sum for e in self.db.statement(key, **options).entries], sums)
        self.assertEqual(self.db.balance(key, first), flotilla.Balance(3, False, True, first))
        self.assertEqual([self.db.balance(key, at).sum
                          for at in (began - MILLISECOND, ended, None)], [0, 7, 7])

    def test_asyncio_has_the_same_calls(self):
        async def main():
            async with flotilla.AsyncClient() as db:
                await db.write(add(self.key, 1, note="n"), idempotency_key=self.key,
                               same_steps=True)
                return ((await db.statement(self.key)).entries[0].note,
                        (await db.balance(self.key)).sum, (await db.look_up(self.key)).done)
        self.assertEqual(asyncio.run(main()), (b"n", 101, True))


class Reads(Case):
    def test_a_read_at_a_time(self):
        self.db.write(add(self.key, 1, journal=True))
        then = self.db.statement(self.key).entries[0].time
        while self.db.put(self.payee, "0").version >> 18 <= then.timestamp() * 1000 + 1:
            pass
        self.db.put(self.key, "later")
        rows = (self.db.get(self.key, at=then), self.db.get_many([self.key], at=then)[0],
                next(self.db.scan(self.key, at=then)),
                self.db.transact(lambda txn: txn.get(self.key), at=then).value)
        self.assertEqual([row.text for row in rows], ["101"] * 4)
        for wrong in then.replace(tzinfo=None), then.replace(year=1969), then.replace(year=9999):
            self.assertRaises(flotilla.Invalid, self.db.get, self.key, at=wrong)

    def test_a_scan_goes_on_after_a_key_and_stays_in_its_prefix(self):
        def key(number):
            return tuples.pack((self.key, number))

        def numbers(reader, **options):
            return [tuples.unpack(row.key)[1]
                    for row in reader.scan(tuples.prefix((self.key,)), **options)]

        self.db.write(*(put(key(number), "") for number in (-1, 9, 10)),
                      put(tuples.pack((self.key + "\0", 0)), ""), put(b"\1\1", ""))
        for after, forward, backward in ((key(9), [10], [-1]), (b"\1", [-1, 9, 10], []),
                                         (b"\xff", [], [10, 9, -1]),
                                         (key(9).ljust(4096, b"x"), [10], [9, -1])):
            self.assertEqual(numbers(self.db, after=after), forward)
            self.assertEqual(numbers(self.db, after=after, reverse=True), backward)
            self.assertEqual(self.db.transact(lambda txn: numbers(txn, after=after)).value, forward)


class Fingerprints(Case):
    def pay(self, txn):
        if txn.get(self.key).number < 60:
            raise LookupError
        txn.add(self.key, -60)
        return "paid"

    def test_every_call_refuses_another_request_under_its_key(self):
        db, hold = self.db, self.db.hold(add(self.payee, 0), ttl=600).id
        for name, call in {
                "write": lambda **once: db.write(add(self.key, -1), **once),
                "put": lambda **once: db.put(self.key + "/row", "", **once),
                "delete": lambda **once: db.delete(self.key + "/row", **once),
                "hold": lambda **once: db.hold(add(self.key, -1), ttl=600, **once),
                "confirm": lambda **once: db.confirm(hold, **once)}.items():
            key = self.key + name
            self.assertIsNone(db.look_up(key))
            first, again = (call(idempotency_key=key, fingerprint="50") for _ in range(2))
            self.assertEqual((first.replayed, again.replayed), (False, True))
            for other in {"fingerprint": "500"}, {"same_steps": True}, {}:
                error = self.refusal(call, idempotency_key=key, **other)
                self.assertEqual((error.reason, error.key), ("mismatch", None))
            self.assertEqual(db.look_up(key), flotilla.KeyOutcome(True, first.version, b"", None))
        self.assertEqual(self.balances(), [98, 0])

    def test_a_key_with_a_scope_is_found_only_there(self):
        db, once = self.db, {"idempotency_key": self.key, "scope": self.key, "fingerprint": "5"}
        first = db.write(add(self.payee, 5), add(self.key, -5), **once)

        async def repeat():
            async with flotilla.AsyncClient() as other:
                return await other.put(self.key, "0", **once), await other.delete(self.key, **once)
        for again in asyncio.run(repeat()):
            self.assertEqual((again.version, again.steps_differed), (first.version, True))
        self.assertEqual(self.refusal(db.delete, self.key, **{**once, "fingerprint": "6"}).reason,
                         "mismatch")
        self.assertEqual(db.look_up(self.key, scope=self.key).version, first.version)
        self.assertIsNone(db.look_up(self.key))
        for bad in {"scope": self.key}, {**once, "scope": ""}, {**once, "scope": self.payee}:
            self.assertRaises(flotilla.Invalid, db.put, self.key, "0", **bad)
        self.assertEqual(self.balances(), [95, 5])

    def test_a_function_that_gives_up_is_done_only_under_its_own_fingerprint(self):
        for replayed in False, True:
            done = self.db.transact(self.pay, idempotency_key=self.key, fingerprint="60")
            self.assertEqual((done.result, done.replayed), (b"paid", replayed))
        for other in {"fingerprint": "61"}, {"same_steps": True}, {}:
            error = self.refusal(self.db.transact, self.pay, idempotency_key=self.key, **other)
            self.assertEqual(error.reason, "mismatch")
        for match in {"fingerprint": "60"}, {"same_steps": True}:
            self.assertRaises(LookupError, self.db.transact, self.pay, idempotency_key=self.payee,
                              **match)
        self.assertIsNone(self.db.look_up(self.payee))

    def test_a_lost_commit_is_never_called_a_mismatch_of_itself(self):
        commit, losses = Attempt.commit, []

        async def lossy(attempt, result):
            outcome = await commit(attempt, result)
            if losses:
                raise losses.pop()
            return outcome

        def take(txn):
            txn.put(self.key, str(txn.get(self.key).number - 60))

        self.enterContext(unittest.mock.patch.object(Attempt, "commit", lossy))
        for function in self.pay, take:
            key = self.key + function.__name__
            self.db.put(self.key, "100")
            losses.append(flotilla.Unknown("lost"))
            self.assertRaises(flotilla.Unknown, self.db.transact, function, idempotency_key=key,
                              same_steps=True)
            self.assertEqual((self.db.look_up(key).done, self.balances()), (True, [40, 0]))

    def test_a_refusal_can_be_looked_up(self):
        error = self.refusal(self.db.write, add(self.key + "?", 1, must_exist=True),
                             idempotency_key=self.key, same_steps=True)
        self.assertEqual((error.reason, error.key), ("missing", self.key.encode() + b"?"))
        self.assertEqual(self.db.look_up(self.key), flotilla.KeyOutcome(False, 0, b"", "missing"))

    def test_a_fingerprint_that_would_protect_nothing_is_invalid(self):
        for options in ({"fingerprint": "f"}, {"same_steps": True},
                        {"idempotency_key": self.key, "fingerprint": ""},
                        {"idempotency_key": self.key, "fingerprint": "f", "same_steps": True}):
            self.assertRaises(flotilla.Invalid, self.db.write, add(self.key, 1), **options)
            self.assertRaises(flotilla.Invalid, self.db.transact, self.pay, **options)


class HoldEnds(Case):
    def reserve(self, amount=10, ttl=600, **options):
        return self.db.hold(add(self.key, -amount, wide=True), ttl=ttl,
                            on_confirm=[add(self.payee, amount, wide=True)], **options)

    def test_a_part_of_a_wide_hold(self):
        holds = [self.reserve(3 * WIDE).id for _ in range(3)]
        self.assertEqual(self.db.hold_status(holds[0]).give_back, ((self.key.encode(), 3 * WIDE),))
        self.db.confirm(holds[0], keep_amount=WIDE)
        self.db.confirm(holds[1], keep_amount=0)
        self.db.confirm(holds[2], keep={self.key: -WIDE}, step_amounts={self.payee: WIDE})
        self.assertEqual(self.balances(), [100 - 2 * WIDE, 2 * WIDE])

    def test_an_end_does_its_steps_or_says_that_it_has_skipped_them(self):
        for step, skipped in (add(self.payee, 1), False), (insert(self.payee, ""), True):
            hold = self.reserve(on_release=[step]).id
            ends = (self.db.release(hold), self.db.hold_status(hold),
                    self.refusal(self.db.release, hold))
            self.assertEqual([(end.state, end.steps_skipped) for end in ends],
                             [("released", skipped)] * 3)
            self.assertEqual(dataclasses.astuple(ends[1]), ("released", 0, ()))
        hold = self.reserve(ttl=1, on_lapse=[add(self.payee, 2)])
        with self.db.watch(self.payee, after=hold.version) as events:
            self.assertIsNotNone(events.poll(30))
        self.assertEqual(self.balances(), [100, 3])

    def test_only_a_give_back_that_minds_its_cap_stays_in_the_list(self):
        minding, ignoring = (self.db.hold(add(self.key, -10, maximum=100), ttl=600,
                                          give_back_ignores_bounds=flag) for flag in (False, True))
        self.db.write(add(self.key, 20))
        self.db.release(ignoring.id)
        self.refusal(self.db.release, minding.id)
        listed = {hold.name: hold for hold in self.db.holds()}
        self.assertNotIn(ignoring.name, listed)
        self.assertTrue(listed[minding.name].refusal)
        self.assertEqual(listed[minding.name].give_back, ((self.key.encode(), 10),))

    def test_a_deleted_key_refuses_a_give_back_unless_that_may_be_dropped(self):
        stuck, dropping = (self.db.hold(add(self.key, 5, give_back_if_exists=flag), ttl=600)
                           for flag in (False, True))
        self.db.delete(self.key)
        self.assertEqual(self.db.release(dropping.id).state, "released")
        error = self.refusal(self.db.write, hold_ends=[flotilla.release(stuck.id)])
        self.assertIn(f"does not exist (key {self.key})", str(error))
        error = self.refusal(self.db.release, stuck.id)
        self.assertEqual((error.reason, error.key), ("missing", self.key.encode()))
        self.assertIn("a key is deleted, or its value is not a number",
                      [hold.refusal for hold in self.db.holds()])

    def test_a_write_and_a_transaction_end_holds(self):
        def by_write(paid, void):
            self.db.write(add(self.payee, 100),
                          hold_ends=[flotilla.confirm(paid.id, 4), flotilla.release(void.name)])

        def by_transaction(paid, void):
            def end(txn):
                txn.confirm(paid.id, keep_amount=4)
                with contextlib.suppress(LookupError), txn.savepoint():
                    txn.confirm(void.id)
                    txn.get(self.key)
                    raise LookupError
                txn.release(void.name)
                txn.add(self.payee, 100)
            self.db.transact(end)

        for count, way in enumerate((by_write, by_transaction), 1):
            paid, void = self.reserve(), self.reserve()
            way(paid, void)
            error = self.refusal(way, paid, void)
            self.assertEqual((error.reason, error.key), ("hold_ended", None))
            self.assertIn(paid.name, str(error))
            self.assertEqual(self.balances(), [100 - 4 * count, 104 * count])


if __name__ == "__main__":
    unittest.main(verbosity=2)
