#!/usr/bin/python3
"""Restores, standbys and feeds carry the deadlines of keys, and bring no overdue key back."""

# Takes about 20 s.

import json
import time
import unittest

import cluster
import standbys
from backups import PATIENCE_S
from cluster import Cluster, run, wait_until
from sites import Operator

HOUR_MS = 3600000


def now_ms():
    return int(time.time() * 1000)


class Deadlines(Operator):
    def setUp(self):
        self.start_primary()
        self.east = self.stub(self.primary)
        self.backup.wait_restorable(self.agent)
        self.later = now_ms() + HOUR_MS

    def put(self, key, **lifetime):
        """Returns the version."""
        request = self.kv.WriteRequest(operations=[{"key": key, "put": b"v", **lifetime}])
        return self.east.Write(request, PATIENCE_S).version

    def deadlines(self, stub, prefix):
        request = self.kv.ScanRequest(start=prefix + b"/", end=prefix + b"0")
        rows = stub.Scan(request, PATIENCE_S, wait_for_ready=True).rows
        self.assertLessEqual({row.value for row in rows}, {b"v"})
        return {row.key[len(prefix) + 1:]: row.expires_at_ms for row in rows}

    def put_three(self):
        """Returns a restorable moment at which the last key is long overdue, but not deleted."""
        self.put(b"k/plain")
        self.put(b"k/later", expires_at_ms=self.later)
        moment = self.put(b"k/overdue", expires_at_ms=now_ms() - HOUR_MS)
        self.backup.wait_restorable(self.agent, moment)
        return moment

    def restore_prefix(self, *options):
        code, out, err = run(["restore", "--from", self.backup.url, "--prefix", "k/", "--json",
                              "--placement", self.primary.placement_address, *options], PATIENCE_S)
        self.assertEqual(code, 0, err)
        result = json.loads(out)
        return [result[name] for name in ("keys", "expired_keys", "leased_keys")], err

    def test_a_restored_cluster_has_the_deadlines_and_no_overdue_key(self):
        moment = self.put_three()
        second = self.enterContext(Cluster(nodes=1))
        result = self.backup.command("restore", "--placement", second.placement_address,
                                     "--at", moment)
        self.assertEqual(result["keys"], 7)
        self.assertEqual(self.deadlines(self.stub(second), b"k"),
                         {b"plain": 0, b"later": self.later})

    def test_a_prefix_keeps_deadlines_and_leaves_out_overdue_and_leased_keys(self):
        lease = self.east.GrantLease(self.kv.LeaseRequest(ttl_ms=HOUR_MS), PATIENCE_S).lease.id
        self.must(self.primary, "put", "k/lock", "v", "--lease", f"{lease:016x}")
        moment = self.put_three()
        kept = {b"plain": 0, b"later": self.later}
        for mode in [], ["--missing-only"], ["--overwrite"]:
            counts, warning = self.restore_prefix("--at", moment, "--into", "copy/", *mode)
            self.assertEqual(counts, [2, 1, 1])
            self.assertRegex(warning, r"left\s+out;\s+--make-permanent")
            self.assertEqual(self.deadlines(self.east, b"copy"), kept)
            self.must(self.primary, "delete-span", "--prefix", "copy/")
        self.east.RevokeLease(self.kv.LeaseRequest(id=lease), PATIENCE_S)
        self.must(self.primary, "delete-span", "--prefix", "k/")
        counts, warning = self.restore_prefix("--at", moment, "--missing-only", "--make-permanent")
        self.assertEqual(counts, [3, 1, 1])
        self.assertIn("made permanent", warning)
        self.assertEqual(self.deadlines(self.east, b"k"), kept | {b"lock": 0})

    def test_a_standby_expires_keys_only_after_its_promotion(self):
        self.put(b"k/copied", expires_at_ms=self.later)
        second = self.enterContext(Cluster(nodes=1))
        standby = standbys.Standby(second, self.backup)
        follower = self.start(standby.follower())
        standby.wait_moment(follower, self.mark())
        west = self.stub(second)
        self.put(b"k/gone", expires_at_ms=now_ms())
        wait_until("it expires", lambda: b"gone" not in self.deadlines(self.east, b"k"), PATIENCE_S)
        soon, ttl_ms = 0, 2000
        while soon < now_ms():  # The backup must end before the primary expires the key.
            self.agent.resume()
            soon, ttl_ms = now_ms() + ttl_ms, 2 * ttl_ms
            standby.wait_moment(follower, self.put(b"k/soon", expires_at_ms=soon))
            self.agent.pause()
        self.agent.kill()
        time.sleep(max(0, soon + 1500 - now_ms()) / 1000)
        self.assertEqual(self.deadlines(west, b"k"), {b"copied": self.later, b"soon": soon})
        standby.promote()
        wait_until("it expires", lambda: self.deadlines(west, b"k") == {b"copied": self.later}, 30)

    def test_feeds_and_lost_writes_tell_deadlines_and_expiries(self):
        def lines(*words):
            code, out, err = run([*words, "--placement", self.primary.placement_address])
            self.assertEqual(code, 0, err)
            return [{name: value for name, value in line.items() if name != "version"}
                    for line in map(json.loads, out.splitlines()) if "version" in line]

        feed = "feed run audit --prefix k/ --to - --scan --ordered --once".split()
        before = self.put(b"k/a", expires_at_ms=self.later)
        self.assertEqual(lines(*feed), [
            {"key": "k/a", "value": "v", "deleted": False, "expires_at_ms": self.later}])
        self.must(self.primary, "delete", "k/a")
        due = now_ms()
        self.put(b"k/b", expires_at_ms=due)
        wait_until("it expires", lambda: not self.deadlines(self.east, b"k"), PATIENCE_S)
        expected = [{"key": "k/a", "deleted": True},
                    {"key": "k/b", "value": "v", "deleted": False, "expires_at_ms": due},
                    {"key": "k/b", "deleted": True, "expired": True, "expires_at_ms": due}]
        self.assertEqual(lines(*feed), expected)
        self.assertCountEqual(lines("standby", "lost-writes", "--after", before), expected)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
