#!/usr/bin/python3
"""Journals, wide amounts, fingerprints and the ends of holds, from the command line."""

# Takes about 5 s.

import datetime
import json
import subprocess
import unittest

import cluster

WIDE = 10**30
MILLISECOND = 1 << 18  # in versions


def time_of(version):
    since_1970 = datetime.timedelta(milliseconds=int(version) // MILLISECOND)
    moment = datetime.datetime(1970, 1, 1) + since_1970
    return moment.isoformat(timespec="milliseconds") + "Z"


class Shell(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(cluster.Cluster(nodes=1, split_keys="m", secure=False))

    def shell(self, *words, code=0, text=""):
        done = subprocess.run([cluster.BIN, *words, "--router", self.servers.router_address],
                              input=text, text=True, capture_output=True, timeout=60,
                              env=cluster.environment(), check=False)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done

    def objects(self, *words, code=0):
        lines = self.shell(*words, "--json", code=code).stdout.splitlines()
        return [json.loads(line) for line in lines]

    def one(self, *words, code=0):
        [told] = self.objects(*words, code=code)
        return told

    def time_after(self, version):
        """A time behind that version, which the cluster has passed."""
        later = int(version) + MILLISECOND
        cluster.wait_until("its clock moves on",
                           lambda: int(self.one("put", "clock", "")["version"]) > later)
        return time_of(later)

    def test_a_deleted_key_refuses_a_give_back_unless_that_may_be_dropped(self):
        stuck, dropping = (self.one("hold", "reserve", "10m", "--add", f"spent 5 {option}")["id"]
                           for option in ("", "give-back-if-exists"))
        self.assertTrue(self.one("hold", "show", dropping)["give_back"][0]["if_exists"])
        self.shell("delete", "spent")
        self.shell("hold", "release", dropping)
        ending = self.one("write", "--put", "void 1", "--release", stuck, code=1)
        self.assertEqual((ending["refusal"], ending["key"]), ("missing", "spent"))
        self.assertIn("refused: spent: the key does not exist",
                      self.shell("hold", "release", stuck, code=1).stderr)
        self.assertIn("a key is deleted", self.one("hold", "show", stuck)["refusal"])
        self.shell("put", "spent", "5")
        self.shell("hold", "release", stuck)

    def test_wide_amounts_stay_exact(self):
        told = self.one("write", "--add", f"wide {WIDE} wide", "--add", "narrow 7")
        self.assertEqual(told["numbers"], [str(WIDE), 7])
        capped = ("write", "--add", f"wide 1 max {WIDE} wide")
        self.assertEqual(self.one(*capped, code=1)["number"], str(WIDE))
        self.assertIn(f"it holds {WIDE}", self.shell(*capped, code=1).stderr)
        self.assertIn("add `wide`", self.shell("write", "--add", f"wide {WIDE}", code=2).stderr)
        self.shell("write", "--add", f"wide {2**127} wide", code=2)
        self.assertEqual(self.one("write", "--add", f"least {-2**127} wide")["numbers"],
                         [str(-2**127)])
        self.assertEqual(self.one("write", "--add", "typo 1 must-exist", code=1)["refusal"],
                         "missing")
        hold = self.one("hold", "reserve", "10m", "--add", f"wide -{WIDE} wide",
                        "--on-lapse", f"add z/wide {WIDE} wide note too late")["id"]
        shown = self.one("hold", "show", hold)
        self.assertEqual(shown["give_back"], [{"key": "wide", "delta": str(WIDE)}])
        self.assertEqual(shown["on_lapse"], [{"operation": "add", "key": "z/wide", "wide": True,
                                              "delta": str(WIDE), "note": "too late"}])
        self.assertIn(f"on lapse: add z/wide +{WIDE} wide note too late\n",
                      self.shell("hold", "show", hold).stdout)

    def test_statements_and_balances(self):
        first = self.one("write", "--add", "book 5 note rent of May")["version"]
        self.shell("txn", text=f"add book {WIDE} wide journal\ncommit\n")
        between = self.time_after(self.one("get", "book")["version"])
        last = self.one("write", "--add", "book 1 wide")["version"]
        entry, end = self.objects("ledger", "counter-statement", "book", "--limit", "1")
        self.assertEqual((entry["time"], entry["delta"], entry["note"]),
                         (time_of(first), 5, "rent of May"))
        entry, end = self.objects("ledger", "counter-statement", "book", "--cursor", end["cursor"])
        self.assertEqual((entry["sum"], end["closing"]["sum"], end["closing"]["gap"]),
                         (str(WIDE + 5), str(WIDE + 6), True))
        self.assertEqual(self.shell("ledger", "counter-statement", "book", "--until", first).stdout,
                         f"{time_of(first)}\t{first}\t+5\t5\trent of May\n")
        balance = ("ledger", "counter-balance", "book", "--at")
        before = time_of(int(first) - MILLISECOND)
        self.assertEqual(self.shell(*balance, before).stdout, "0\n")
        self.assertEqual(self.shell(*balance, first).stdout, "5\n")
        self.assertIn("gap", self.shell(*balance, str(int(last) - 1), code=1).stderr)
        self.assertEqual(self.shell("get", "book", "--at", between).stdout, f"{WIDE + 5}\n")
        self.assertEqual(self.shell("txn", "--at", between, text="get book\nrollback").stdout,
                         f"book\t{WIDE + 5}\n")
        self.shell("ledger", "counter-statement", "book", "--after", "yesterday", code=2)
        for unix_time in 1798293901, 1798293901001, 1798293901001001, 1798293901001001001:
            self.assertIn("Unix time", self.shell(*balance, str(unix_time), code=2).stderr)
        cursor = self.objects("ledger", "counter-statement", "book", "--limit", "1")[-1]["cursor"]
        for other in ["wide"], ["book", "--newest-first"]:
            self.shell("ledger", "counter-statement", *other, "--cursor", cursor, code=2)

    def test_a_moment_that_is_not_reached_is_waited_for_or_not_exact(self):
        version = int(self.one("write", "--add", "till 5 journal")["version"])
        tomorrow = time_of(version + 86_400_000 * MILLISECOND)
        failed = self.shell("ledger", "counter-balance", "till", "--at", tomorrow, code=1)
        self.assertEqual(failed.stdout, "")
        self.assertIn("has only reached", failed.stderr)
        failed = self.shell("ledger", "counter-statement", "till", "--until", tomorrow, "--json",
                            code=1)
        self.assertIn("has only reached", failed.stderr)
        closing = json.loads(failed.stdout.splitlines()[-1])["closing"]
        self.assertEqual((closing["sum"], closing["gap"], closing["exact"]), (5, False, False))
        soon = int(self.one("ledger", "counter-balance", "till")["at"]) + 500 * MILLISECOND
        told = self.one("ledger", "counter-balance", "till", "--at", str(soon))
        self.assertEqual((told["exact"], int(told["at"])), (True, soon))

    def test_a_note_swallows_no_condition(self):
        for tail in "min 0", "must-exist":
            self.shell("write", "--add", f"noted -50 note coffee {tail}", code=2)
        self.assertEqual(self.one("write", "--add", "noted 5 note gift of max")["numbers"], [5])

    def test_another_request_under_a_key_is_refused(self):
        def pay(amount, code=0):
            return self.one("write", "--add", f"rent {amount}", "--idempotency-key", "rent",
                            "--fingerprint", amount, "--result", "paid", code=code)
        self.assertEqual(self.one("ledger", "key-outcome", "rent", code=1), {"outcome": "none"})
        version = pay("50")["version"]
        self.assertTrue(pay("50")["replayed"])
        self.assertEqual(pay("500", code=1)["refusal"], "mismatch")
        self.assertEqual(self.one("ledger", "key-outcome", "rent"),
                         {"outcome": "done", "version": version, "result": "paid"})
        for key, flags in (("steps", ["--same-steps"]), ("print", ["--fingerprint", "1"])):
            self.shell("txn", "--idempotency-key", key, *flags, text="add rent 1\ncommit\n")
            self.shell("txn", "--idempotency-key", key, "--same-steps", text="add rent 2\ncommit\n",
                       code=1)
        self.shell("put", "rent", "0", "--fingerprint", "0", code=2)
        self.shell("put", "rent", "0", "--idempotency-key", "unset", "--fingerprint", "", code=2)
        self.assertEqual(self.shell("get", "rent").stdout, "52\n")

    def test_holds_end_in_every_way(self):
        holds = [self.one("hold", "reserve", "10m", "--add", "card -100 max 0", "--on-confirm",
                          "add shop 100", "--on-release", "insert void once",
                          "--give-back-ignores-bounds")["id"] for _ in range(5)]
        self.shell("write", "--add", "card 1000")
        self.shell("write", "--confirm", f"{holds[0]} 60", "--release", holds[1])
        self.assertEqual(self.one("write", "--confirm", holds[0], code=1)["refusal"], "hold-ended")
        self.shell("txn", text=f"confirm {holds[2]}\ncommit\n")
        self.shell("hold", "confirm", holds[3], "--keep-amount", "7")
        self.assertIn("of a hold (see `flotilla hold show`): void: the key to insert",
                      self.shell("write", "--release", holds[4], code=1).stderr)
        self.assertTrue(self.one("hold", "release", holds[4])["steps_skipped"])
        self.assertIn("steps skipped", self.shell("hold", "show", holds[4]).stderr)
        self.assertEqual([self.shell("get", key).stdout for key in ("card", "shop", "void")],
                         ["833\n", "167\n", "once\n"])

    def test_a_scan_goes_on_behind_a_key(self):
        self.shell("write", "--put", "page/1 a", "--put", "page/2 b")
        for after, rest in (("page/1", "page/2\tb\n"), ("q", "")):
            self.assertEqual(self.shell("scan", "--prefix", "page/", "--after-key", after).stdout,
                             rest)
        self.shell("scan", "--prefix", "page/", "--after-key", r"page/1\x00j", code=2)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
