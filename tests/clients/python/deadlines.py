"""The deadlines of keys. deadline_clients_test.py provides the cluster."""

import asyncio
import copy
import dataclasses
import pickle
import unittest
from datetime import UTC, datetime, timedelta
from typing import Any

import flotilla
from flotilla import Event, Invalid, Row, add, put

HOUR_S = 3600
FAR = datetime(2100, 1, 2, 3, 4, 5, 6000, UTC)
PAST = datetime(2002, 1, 1, tzinfo=UTC)
OPERANDS = {"put": "1", "insert": "1", "add": 1, "max": 1, "min": 1}


class Deadlines(unittest.TestCase):
    def setUp(self) -> None:
        self.db = self.enterContext(flotilla.Client(timeout=60))
        self.key = f"python/{self._testMethodName}/"

    def deadlines(self, prefix: str) -> list[datetime | None]:
        return [row.expires_at for row in self.db.scan(prefix)]

    def assert_in_an_hour(self, deadline: datetime | None) -> None:
        assert deadline
        self.assertAlmostEqual((deadline - datetime.now(UTC)).total_seconds(), HOUR_S, delta=300)

    def test_every_operation_takes_every_option(self) -> None:
        def in_write(name: str, key: str, **options: Any) -> None:
            self.db.write(getattr(flotilla, name)(key, OPERANDS[name], **options))

        def in_txn(name: str, key: str, **options: Any) -> None:
            self.db.transact(lambda txn: getattr(txn, name)(key, OPERANDS[name], **options))

        def shortcut(name: str, key: str, **options: Any) -> None:
            self.db.put(key, "1", **options)

        for write, names in (in_write, [*OPERANDS]), (in_txn, [*OPERANDS]), (shortcut, ["put"]):
            for name in names:
                with self.subTest(way=write.__name__, operation=name):
                    key = f"{self.key}{write.__name__}/{name}/"
                    write(name, key + "a", ttl=HOUR_S)
                    write(name, key + "b", expires_at=FAR, keep_ttl=True)
                    if name != "insert":
                        write(name, key + "b", keep_ttl=True)
                        write(name, key + "b", ttl=HOUR_S, keep_ttl=True)
                    relative, absolute = self.deadlines(key)
                    self.assert_in_an_hour(relative)
                    self.assertEqual(absolute, FAR)
                    if name != "insert":
                        write(name, key + "b")
                        self.assertIsNone(self.deadlines(key)[1])

    def test_a_rate_limiter_is_one_call(self) -> None:
        step = add(self.key, 1, maximum=2, ttl=HOUR_S, keep_ttl=True)
        self.db.write(step)
        first = self.deadlines(self.key)
        self.assert_in_an_hour(first[0])
        self.assertEqual(self.db.write(step).numbers, (2,))
        self.assertRaises(flotilla.Refused, self.db.write, step)
        self.assertEqual(self.deadlines(self.key), first)

    def test_every_read_tells_the_deadline(self) -> None:
        keys = [self.key + "expiring", self.key + "permanent"]
        self.db.write(put(keys[0], "", expires_at=FAR - timedelta(microseconds=999)),
                      put(keys[1], ""))

        def check(reader: Any) -> None:
            for rows in map(reader.get, keys), reader.get_many(keys), reader.scan(self.key):
                self.assertEqual([row.expires_at for row in rows], [FAR, None])

        def rewrite(txn: Any) -> None:
            check(txn)
            txn.put(keys[0], "new", keep_ttl=True)
            self.assertIsNone(txn.get(keys[0]).expires_at)

        self.db.transact(rewrite)
        check(self.db)

    def test_a_watch_tells_an_expiry_from_a_deletion(self) -> None:
        with self.db.watch(self.key) as watch:
            self.db.put(self.key, "", expires_at=FAR)
            self.db.delete(self.key)
            self.db.put(self.key, "", ttl=1)
            events: list[Any] = [watch.poll(60) for _ in range(4)]
        due = events[2].expires_at
        self.assertIsNotNone(due)
        self.assertEqual([(each.deleted, each.expired, each.expires_at) for each in events],
                         [(False, False, FAR), (True, False, None), (False, False, due),
                          (True, True, due)])

    def test_a_bulk_put_carries_deadlines(self) -> None:
        db, key = self.db, self.key
        db.write(put(key + "from/a", "", expires_at=FAR), put(key + "from/b", ""))

        def copies(to: bytes) -> list[Row]:
            return [dataclasses.replace(row, key=row.key.replace(b"/from/", to))
                    for row in db.scan(key + "from/")]

        db.put_bulk([*copies(b"/plain/"), Row(f"{key}plain/c".encode(), b"", 0, expires_at=PAST),
                     Row(f"{key}plain/d".encode(), b"", 0, expires_at=FAR), (key + "plain/d", "")])
        self.assertEqual(self.deadlines(key + "plain/"), [FAR, None, None])
        db.put_bulk([*copies(b"/ttl/"), (key + "ttl/c", "")], ttl=HOUR_S)
        own, *others = self.deadlines(key + "ttl/")
        self.assertEqual((own, len(others)), (FAR, 2))
        for deadline in others:
            self.assert_in_an_hour(deadline)

        async def rewrite() -> None:
            async with flotilla.AsyncClient(timeout=60) as client:
                await client.put_bulk(client.scan(key + "from/"), ttl=HOUR_S)

        asyncio.run(rewrite())
        own, given = self.deadlines(key + "from/")
        self.assertEqual(own, FAR)
        self.assert_in_an_hour(given)

    def test_a_bulk_put_large_enough_for_tables_has_its_ttl(self) -> None:
        self.db.put_bulk(((f"{self.key}{number}", "v") for number in range(3000)), ttl=HOUR_S)
        self.assertEqual(sum(map(bool, self.deadlines(self.key))), 3000)

    def test_keep_ttl_makes_another_request(self) -> None:
        self.db.put(self.key, "", ttl=HOUR_S, request_id="python-keeps")
        with self.assertRaises(flotilla.Refused):
            self.db.put(self.key, "", ttl=HOUR_S, keep_ttl=True, request_id="python-keeps")

    def test_mistakes_write_nothing(self) -> None:
        db: Any = self.db
        for options in {"expires_at": 1.9e9}, {"keep_ttl": "false"}:
            self.assertRaises(TypeError, db.put, self.key, "", **options)
        for options in ({"expires_at": datetime(2100, 1, 1)}, {"ttl": 5, "expires_at": FAR},
                        {"expires_at": datetime.fromtimestamp(0, UTC)},
                        {"expires_at": FAR, "lease": 1}, {"keep_ttl": True, "lease": 1}):
            self.assertRaises(Invalid, db.put, self.key, "", **options)
        self.assertRaises(Invalid, db.write, add(self.key, 1, journal=True, ttl=5))
        self.assertRaises(Invalid, db.put_bulk, {self.key: ""}, ttl=0.5)
        deletion = Event(self.key.encode(), b"", 1, True, 0, b"")
        self.assertRaises(flotilla.Incomplete, db.put_bulk, [deletion])
        self.assertIsNone(db.get(self.key))

    def test_rows_compare_and_pickle_as_before(self) -> None:
        version = self.db.put(self.key, "v", expires_at=FAR).version
        row: Any = self.db.get(self.key)
        self.assertEqual({row}, {Row(self.key.encode(), b"v", version)})
        event = Event(b"k", b"", 2, True, 1, b"v", expires_at=FAR, expired=True)
        for each in row, event:
            for again in pickle.loads(pickle.dumps(each)), copy.copy(each):
                self.assertEqual(dataclasses.asdict(again), dataclasses.asdict(each))
        old: Any = object.__new__(Event)
        old.__setstate__([b"k", b"", 2, True, 1, b"v"])  # as in a pickle of 0.7.0
        self.assertEqual((old, old.expires_at, old.expired), (event, None, False))


if __name__ == "__main__":
    unittest.main()
