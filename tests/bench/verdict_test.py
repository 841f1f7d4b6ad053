#!/usr/bin/python3
"""The judge of `./dev demo --disaster` is shown each way in which a restore can go wrong."""

import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "bench" / "disaster"))

from verdict import Answer, Reservation, judge  # noqa: E402

BEFORE, MOMENT, AFTER, NEW = 5, 10, 15, 20


def rows(version, exposure=7):
    return {b"issuer/A/reservation/R": (b"7", version),
            b"issuer/A/exposure": (b"%d" % exposure, version)}


def found(first, restored, retry, final, limit=100):
    ledger = [Reservation(b"R", [b"A"], 7, None if first is None else Answer(first), retry)]
    return {kind for kind, _ in judge(ledger, MOMENT, restored, final, limit)}


class Verdict(unittest.TestCase):
    def test_right(self):
        for first in MOMENT, None:
            self.assertFalse(found(first, rows(MOMENT), Answer(MOMENT, True), rows(MOMENT)))
        for first in AFTER, None, 0:
            self.assertFalse(found(first, {}, Answer(NEW), rows(NEW)))
            self.assertFalse(found(first, {}, Answer(0), {}))

    def test_a_retry_does_not_hide_a_missing_write(self):
        self.assertEqual(found(MOMENT, {}, Answer(NEW), rows(NEW)), {"lost"})

    def test_a_record_too_many(self):
        self.assertEqual(found(AFTER, {}, Answer(AFTER, True), {}), {"lost"})

    def test_a_record_too_few(self):
        self.assertEqual(found(BEFORE, rows(BEFORE), Answer(NEW), rows(NEW, 14)), {"doubled"})
        self.assertEqual(found(BEFORE, rows(BEFORE), Answer(0), rows(BEFORE)), {"doubled"})

    def test_half_a_write(self):
        self.assertEqual(found(None, rows(BEFORE, 0), Answer(BEFORE, True), rows(BEFORE)), {"lost"})

    def test_a_refused_write_is_there(self):
        self.assertEqual(found(0, rows(BEFORE), Answer(BEFORE, True), rows(BEFORE)), {"doubled"})
        self.assertEqual(found(0, {}, Answer(0), rows(NEW)), {"doubled"})

    def test_overbooked(self):
        self.assertEqual(found(0, {}, Answer(NEW), rows(NEW), limit=6), {"overbooked"})

    def test_wrong_versions(self):
        self.assertEqual(found(AFTER, rows(AFTER), Answer(AFTER, True), rows(AFTER)), {"wrong"})
        self.assertEqual(found(AFTER, {}, Answer(AFTER), rows(AFTER)), {"wrong"})


if __name__ == "__main__":
    unittest.main()
