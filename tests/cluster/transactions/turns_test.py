#!/usr/bin/python3
"""A first run reads without a timestamp, and a run after a conflict waits for its turn."""

# Takes about 10 s.

import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

import cluster
from drivers import DRIVERS, Driver, each
from histories import flotilla
from metrics import metric


class Turns(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.servers = cls.enterClassContext(cluster.Cluster(nodes=1, split_keys="m"))
        cls.db = cls.enterClassContext(flotilla.Client(cls.servers.router_address, timeout=60))

    def counted(self, name):
        return metric(self.servers.nodes[0], f"range_{name}")

    def test_each_client_reads_first_under_a_permit(self):
        for language in DRIVERS:
            with Driver(language, self.servers.router_address) as driver:
                def is_permitted():
                    before = self.counted("reads_permitted_total")
                    driver.expect(f"rewrite first/{language}", "read")
                    driver.expect("value")
                    return self.counted("reads_permitted_total") > before
                cluster.wait_until(f"{language} reads without the oracle", is_permitted, 30)

    def test_each_client_takes_a_turn_and_survives_its_loss(self):
        def scenario(language):
            key = f"slow/{language}"
            with Driver(language, self.servers.router_address) as driver:
                driver.expect(f"rewrite {key}", "read")
                self.db.put(key, "rival")
                driver.expect("first", "read")
                self.db.put(key, "rival")  # it waits until the turn is lost
                driver.expect("second", "read")
                driver.expect("third")
            self.assertEqual(self.db.get(key).value, b"third")
        before = self.counted("turns_lost_total")
        each(scenario, DRIVERS)
        self.assertEqual(self.counted("turns_lost_total") - before, len(DRIVERS))

    def rivals(self, keys_of, commits=20, **options):
        """Sixteen callers increment their keys. Returns the runs that each commit has taken."""
        start = threading.Barrier(16)

        def caller(number):
            runs = []

            def increment(txn):
                runs[-1] += 1
                keys = keys_of(number)
                for key, row in zip(keys, txn.get_many(keys)):
                    txn.put(key, str(row.number + 1 if row else 1))
            start.wait()
            for commit in range(commits):
                runs.append(0)
                named = {"idempotency_key": f"{number}/{commit}"} if options else {}
                self.db.transact(increment, **named, **options)
            return runs
        with ThreadPoolExecutor(16) as pool:
            return [count for runs in pool.map(caller, range(16)) for count in runs]

    def test_a_second_run_wins(self):
        for key, options in ("hot", {}), ("scoped", {"scope": "scoped"}):
            before = self.counted("turns_lost_total")
            runs = self.rivals(lambda _, key=key: [key], **options)
            self.assertEqual(self.db.get(key).number, len(runs))
            lost = self.counted("turns_lost_total") - before  # to a stall of this machine
            self.assertLessEqual(sum(count > 2 for count in runs), 2 * lost)

    def test_turns_at_two_keys_make_no_deadlock(self):
        runs = self.rivals(lambda number: ["a/pair", "z/pair"][::1 if number % 2 else -1])
        self.assertEqual([row.number for row in self.db.get_many(["a/pair", "z/pair"])],
                         [len(runs)] * 2)

    def test_a_lone_caller_runs_once_and_is_told_a_version_of_its_own_time(self):
        for number in range(50):
            version, seen = self.db.put("z/lone", str(number)).version, []
            done = self.db.transact(
                lambda txn, seen=seen: seen.append((txn.get("a/lone"), txn.get("z/lone").number)))
            self.assertEqual(seen, [(None, number)])
            self.assertGreaterEqual(done.version, version)
            version = self.db.put("z/lone", "other").version
            self.assertGreaterEqual(self.db.transact(lambda txn: txn.get("a/lone")).version,
                                    version)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main()
