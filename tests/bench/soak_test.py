#!/usr/bin/python3
"""The soak's judges: each kind of wrong data, and a drift, is shown to them."""

import contextlib
import io
import pathlib
import random
import sys
import types
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "bench" / "soak"))

import agents  # noqa: E402
import client  # noqa: E402
import hot_holds  # noqa: E402
import loads  # noqa: E402
import payments  # noqa: E402
import renewals  # noqa: E402
import trend  # noqa: E402
import watchers  # noqa: E402


class Store:
    """Stands for a client of a cluster that holds these rows."""

    def __init__(self, rows):
        self.stored, self.tally = rows, client.Tally()

    def rows(self, prefix):
        return {key: value for key, value in self.stored.items() if key.startswith(prefix)}

    def found(self):
        return {kind for kind, count in self.tally.findings.items() if count}


def response(*events, progress=0):
    fields = ("key", "version", "previous_version", "value")
    return types.SimpleNamespace(compacted=0, progress=progress, events=[
        types.SimpleNamespace(**dict(zip(fields, event))) for event in events])


class Judges(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.redirect_stderr(io.StringIO()))

    def test_reservations(self):
        limit, key = loads.Reservations.LIMIT, b"issuer/MUNI-77/reservation/0/00000000-%012d"
        for exposure, amounts, acknowledged, expected in (
                (7, [7], [7], set()), (0, [], [7], {"lost"}), (0, [7], [7], {"lost"}),
                (14, [7], [7], {"doubled"}), (7, [7], [], {"doubled"}),
                (limit + 1, [limit + 1], [limit + 1], {"overbooked"})):
            store = Store({b"issuer/MUNI-77/exposure": b"%d" % exposure,
                           **{key % 1: b"%d" % amount for amount in amounts}})
            load = loads.Reservations(store)
            journal = load.journals[0][1]
            for amount in acknowledged:
                journal.acknowledge(journal.next_key(), b"%d" % amount)
            load.verify()
            self.assertEqual(store.found(), expected, (exposure, amounts, acknowledged))

    def test_seats_that_are_held_without_a_hold_or_given_back_twice(self):
        for held, expected in ((0, set()), (1000, {"lost"}), (-1, {"overbooked"})):
            store = Store({hot_holds.HotHolds.FREE: b"%d" % (hot_holds.HotHolds.SEATS - held)})
            hot_holds.HotHolds(store).audit()
            self.assertEqual(store.found(), expected, held)

    def test_a_renewed_lease_that_has_lost_its_key(self):
        for rows, expected in (({renewals.key_of(7): b""}, set()), ({}, {"lost"})):
            store = Store(rows)
            load = renewals.RenewedLeases(store, None)
            load.safe_until_s[7] = float("inf")
            load.audit()
            self.assertEqual(store.found(), expected, rows)

    def test_half_a_transfer(self):
        store = Store({loads.Transfers.ACCOUNTS[0]: b"-5"})
        loads.Transfers(store).audit()
        self.assertEqual(store.found(), {"lost"})

    def test_statements(self):
        def entry(note, version, delta, total, gap=False, rewritten=False):
            return types.SimpleNamespace(note=note, version=version, delta=str(delta),
                                         sum=str(total), gap=gap, rewritten=rewritten)
        account, beyond = payments.ACCOUNTS[0], payments.LIMIT + 1
        first, second = entry(b"a", 1, 5, 5), entry(b"b", 2, -3, 2)
        for entries, expected in (
                ([first, second], set()), ([first], {"lost"}),
                ([first, entry(b"b", 2, -3, 1)], {"lost"}),
                ([first, entry(b"b", 2, -4, 1)], {"lost"}),
                ([first, entry(b"b", 2, -3, 2, gap=True)], {"lost"}),
                ([first, entry(b"b", 2, -3, 2, rewritten=True)], {"wrong"}),
                ([entry(b"b", 2, -3, -3), entry(b"a", 1, 5, 2)], {"wrong"}),
                ([first, second, entry(b"b", 2, -3, -1)], {"doubled", "wrong"}),
                ([first, second, entry(b"refused", 3, 1, 3)], {"doubled"}),
                ([first, second, entry(b"c", 3, beyond - 2, beyond)], {"doubled", "overbooked"})):
            store = Store({})
            load = payments.Payments(store, minutes=1)
            load.acknowledge(b"a", {account: 5}, 1)
            load.acknowledge(b"b", {account: -3}, 2)
            load.check_entries(account, entries)
            self.assertEqual(store.found(), expected, entries)

    def test_ordered_events(self):
        first = [(b"a", 2, 0, b"-1"), (b"b", 2, 0, b"1")]
        for events, expected in (([*first, (b"a", 3, 2, b"0")], set()),
                                 ([first[0], (b"a", 3, 2, b"0")], {"lost"}),
                                 ([*first, (b"a", 4, 3, b"-1")], {"lost"}),
                                 ([(b"c", 3, 0, b"0"), *first], {"wrong"})):
            store = Store({})
            watchers.Watcher(store, b"", 1, ordered=True).take(response(*events))
            self.assertEqual(store.found(), expected, events)

    def test_a_feed_may_repeat_but_not_skip(self):
        def event(version, previous):
            return {"key": "a", "value": "0", "version": version, "previous_version": previous}
        first, second, mark = event("2", "0"), event("3", "2"), {"resolved": "3"}
        servers = types.SimpleNamespace(path=str, directory="", placement_address="")
        for lines, expected in (([first, second, mark, first, second], set()), ([second], {"lost"}),
                                ([first, mark, second], {"wrong"})):
            store = Store({})
            store.kv = types.SimpleNamespace(Event=types.SimpleNamespace)
            feed = agents.Feed(servers, store, b"", 1)
            for line in lines:
                feed.take_line(line)
            self.assertEqual(store.found(), expected, lines)

    def test_a_trend_is_a_drift_and_spikes_are_none(self):
        chance, times = random.Random(1), list(range(180))
        noisy = [100 + chance.uniform(-10, 10) + 5000 * (at % 18 == 17) for at in times]
        self.assertLess(abs(trend.drift(times, noisy)), 0.05)
        self.assertGreater(trend.drift(times, [v + at / 6 for at, v in zip(times, noisy)]), 0.2)
        self.assertLess(trend.drift(times, [v - at / 6 for at, v in zip(times, noisy)]), -0.2)

    def test_latency_is_judged_against_the_control(self):
        def flat(**growths):
            samples = [{"s": at, **{name: 10 * (1 + growths.get(name, 0) * at / 180)
                                    for name in trend.SERIES}} for at in range(180)]
            return not trend.drifting(trend.second_half(
                [{**each, **trend.latencies([each["p99_ms"]], [each["control_ms"]], 10)}
                 for each in samples]))
        self.assertTrue(flat())
        self.assertTrue(flat(p99_ms=2, control_ms=2), "the machine slows down")
        self.assertFalse(flat(p99_ms=0.7), "the cluster does")
        self.assertFalse(flat(control_ms=-0.4), "it does, while the machine speeds up")
        for name in ("per_s", "processor_us", "written_bytes", "memory_mib", "agents_mib",
                     "disk_mib", "ranges"):
            self.assertFalse(flat(p99_ms=2, control_ms=2, **{name: 0.7}), name)


if __name__ == "__main__":
    unittest.main()
