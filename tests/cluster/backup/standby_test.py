#!/usr/bin/python3
"""A standby follows a continuous backup, serves whole moments, and takes over."""

# Takes about 50 s.

import itertools
import json
import os
import pathlib
import signal
import threading
import unittest

import grpc
import standbys
from backups import COUNTER_BITS, PATIENCE_S, Backup, stored_rows
from cluster import Cluster, run, wait_until
from http_port import scrape
from sites import ACCOUNTS, Operator, Sites


class Following(Sites):
    nodes = 3

    def test_every_read_sees_a_whole_moment_through_restarts(self):
        stub, done = self.stub(self.second), threading.Event()

        def pay():
            for number in itertools.count():
                if done.wait(0.15):
                    return
                self.transfer(self.primary, f"T-{number}")
        payer = threading.Thread(target=pay)
        payer.start()
        self.addCleanup(payer.join)
        self.addCleanup(done.set)
        seen = [100]

        def has_moved_on():
            for mode in self.kv.ReadMode.values():
                request = self.kv.BatchGetRequest(keys=ACCOUNTS, mode=mode)
                rows = stub.BatchGet(request, PATIENCE_S).results
                self.assertEqual(sum(int(row.value) for row in rows), 400)
                self.assertLessEqual(int(rows[0].value), seen[-1])
                seen.append(int(rows[0].value))
            return len(set(seen)) > 4
        for victim in [self.follower, self.second.nodes[0], self.second.placement, self.agent]:
            victim.kill()
            victim.launch()
            seen[:] = seen[-1:]
            wait_until("the standby moves on", has_moved_on, PATIENCE_S, 0.05)
        done.set()
        payer.join()
        self.must(self.primary, "delete", "j")
        version = self.catch_up()
        for at in (0, version - 1):
            self.assertEqual(stored_rows(self.second, at), stored_rows(self.primary, at))


class Starting(Operator):
    def test_followers_may_start_together(self):
        self.start_primary()
        self.backup.wait_restorable(self.agent)
        standby = standbys.Standby(self.enterContext(Cluster(nodes=1, secure=False)), self.backup)
        followers = [self.start(standby.follower(name=f"follow{i}")) for i in range(3)]

        def spares():
            for follower in followers:
                self.assertTrue(follower.running(), follower.tail())
            return sum("another follower" in follower.log() for follower in followers)
        wait_until("two wait", lambda: spares() >= 2, PATIENCE_S)
        standby.wait_moment(followers[0], self.mark())
        self.assertEqual(stored_rows(standby.servers), stored_rows(self.primary))


class Refusals(Sites):
    def test_the_lag_grows_without_an_agent(self):
        def lag_s():
            return scrape(self.second.placement)["flotilla_cluster_standby_lag_seconds"]
        wait_until("the lag is small", lambda: lag_s() < 1, PATIENCE_S, 0.1)
        self.agent.kill()
        wait_until("the lag has grown", lambda: lag_s() > 1.5, PATIENCE_S, 0.1)

    def test_a_second_follower_waits_until_the_first_is_silent(self):
        spare = self.start(self.standby.follower(name="spare"))
        wait_until("it waits", lambda: "another follower" in spare.log(), PATIENCE_S)
        self.standby.wait_moment(self.follower, self.catch_up() + (5000 << COUNTER_BITS))
        self.assertNotIn("following", spare.log())
        frozen, self.follower = self.follower, spare
        frozen.pause()
        self.catch_up()
        frozen.resume()
        wait_until("it waits", lambda: "another follower" in frozen.log(), PATIENCE_S)
        self.assertIsNone(self.standby.state()["stopped"])
        self.follower.kill()
        self.follower = frozen
        self.catch_up()
        spare.launch()
        self.standby.promote("--replace-primary")
        self.assertEqual([frozen.wait(PATIENCE_S), spare.wait(PATIENCE_S)], [0, 0])

    def test_a_follower_without_the_target_gives_way(self):
        self.follower.kill()
        mount = pathlib.Path(self.second.path("mount"))
        mount.symlink_to(self.backup.url)
        self.follower = self.start(standbys.Standby(self.second, Backup(str(mount))).follower())
        self.catch_up()
        cut_off, self.follower = self.follower, self.start(self.standby.follower(name="spare"))
        wait_until("it waits", lambda: "another follower" in self.follower.log(), PATIENCE_S)
        mount.unlink()
        wait_until("it takes over", lambda: "following" in self.follower.log(), PATIENCE_S)
        mount.symlink_to(self.backup.url)
        wait_until("the other waits", lambda: "another follower" in cut_off.log(), PATIENCE_S)
        self.catch_up()
        self.assertEqual(cut_off.stop(number=signal.SIGINT), 0)

    def test_followers_without_the_target_end_at_a_forced_promotion(self):
        followers = self.follower, self.start(self.standby.follower(name="spare"))
        wait_until("it waits", lambda: "another follower" in followers[1].log(), PATIENCE_S)
        self.agent.kill()
        os.rename(self.backup.url, self.primary.path("lost"))
        wait_until("both miss the target", lambda: all(
            self.backup.url in each.log() for each in followers), PATIENCE_S)
        code, out, err = run(["standby", "promote", "--force",
                              "--placement", self.second.placement_address])
        self.assertEqual(code, 0, out + err)
        self.assertEqual([each.wait(PATIENCE_S) for each in followers], [0, 0])

    def test_writes_have_a_typed_reason(self):
        stub = self.stub(self.second)
        one = self.kv.WriteRequest(operations=[{"key": b"a", "put": b""}])
        two = self.kv.WriteRequest(operations=[{"key": key, "put": b""} for key in ACCOUNTS])
        keyed = self.kv.WriteRequest(operations=one.operations, idempotency_key=b"once")
        lease = self.kv.LeaseRequest(ttl_ms=5000)
        locked = self.kv.ScanRequest(claim={"action": "ACQUIRE", "request_id": b"job"})
        for call, request in [(stub.Write, one), (stub.Write, two), (stub.Write, keyed),
                              (stub.GrantLease, lease), (stub.Scan, locked)]:
            with self.assertRaises(grpc.RpcError) as caught:
                call(request, PATIENCE_S)
            self.assertIn(("flotilla-reason", "STANDBY"), caught.exception.trailing_metadata())
        code, out, _ = self.call(self.second, "put", "a", "1", "--json")
        self.assertEqual((code, json.loads(out)["standby"]), (2, True))
        self.assertIn("is a standby", self.call(self.second, "watch", "a")[2])
        other = Backup(self.second.path("other")).agent(self.second).launch()
        self.assertEqual(other.wait(PATIENCE_S), 1)
        self.assertIn("at its primary", other.log())
        self.assertIn("this is a standby", str(self.second.status()["notes"]))

    def test_a_full_copy_a_prune_and_an_absent_target_are_survived(self):
        self.follower.kill()
        self.transfer(self.primary, "T-1")
        self.agent.stop(number=signal.SIGINT)
        self.backup.agent(self.primary, "--full", "--keep-history").launch().wait(PATIENCE_S)
        self.agent.launch()
        self.assertIsNotNone(self.backup.command("backup", "prune", "--keep", "0s")["standby"])
        self.follower.launch()
        self.catch_up()
        self.agent.stop(number=signal.SIGINT)
        os.rename(self.backup.url, self.backup.url + ".away")
        wait_until("it misses it", lambda: "trying again" in self.follower.log(), PATIENCE_S)
        os.rename(self.backup.url + ".away", self.backup.url)
        self.agent.launch()
        self.catch_up()
        self.assertEqual(stored_rows(self.second), stored_rows(self.primary))

    def test_a_prune_past_its_bound_stops_it(self):
        self.follower.kill()
        self.transfer(self.primary, "T-1")
        self.agent.stop(number=signal.SIGINT)
        self.backup.agent(self.primary, "--full").launch().wait(PATIENCE_S)
        self.backup.command("backup", "prune", "--keep", "0s", "--keep-for-standby", "0s")
        self.assertEqual(self.follower.launch().wait(PATIENCE_S), 1)
        self.assertIn("pruned", self.standby.state()["stopped"])

    def test_damage_stops_it_at_the_last_good_moment(self):
        self.follower.kill()
        pieces = pathlib.Path(self.backup.url, "piece")
        good = int(self.transfer(self.primary, "T-1")["version"])
        self.backup.wait_restorable(self.agent, good)
        intact = set(pieces.iterdir())
        self.backup.wait_restorable(self.agent, int(self.transfer(self.primary, "T-2")["version"]))
        (damaged,) = set(pieces.iterdir()) - intact
        damaged.chmod(0o600)
        damaged.write_bytes(damaged.read_bytes()[:-20] + bytes(20))
        self.assertEqual(self.follower.launch().wait(PATIENCE_S), 1)
        self.assertIn(damaged.name, self.standby.state()["stopped"])
        self.assertFalse(self.second.status()["healthy"])
        self.assertEqual(self.must(self.second, "get", "a").strip(), "99")
        self.assertIn("--force", self.refused("promote", self.second, "--from", self.backup.url,
                                              "--replace-primary"))
        self.assertIn(damaged.name, self.standby.state()["stopped"])
        self.force()
        self.assertTrue(self.transfer(self.second, "T-1")["replayed"])
        self.assertFalse(self.transfer(self.second, "T-2")["replayed"])
        self.assertEqual(self.must(self.second, "get", "z").strip(), "102")


class TakingOver(Sites):
    def test_a_switch_can_be_cancelled_until_the_promotion(self):
        self.assertIn("not finished a switch",
                      self.refused("promote", self.second, "--from", self.backup.url, "--planned"))
        standbys.switch(self.primary, self.backup)
        for server in (self.primary.placement, self.primary.nodes[0]):
            server.kill()
            server.start()
        wait_until("it refuses", lambda: "switched over" in self.call(
            self.primary, "put", "a", "0", "--timeout-ms", "500")[2], PATIENCE_S)
        standbys.switch(self.primary, self.backup, "--cancel")
        self.assertIn("not finished a switch",
                      self.refused("promote", self.second, "--from", self.backup.url, "--planned"))
        self.transfer(self.primary, "T-1")
        scoped = ["write", "--idempotency-key", "P-1", "--scope", "z", "--fingerprint", "1",
                  "--add", "z -1", "--add"]
        self.must(self.primary, *scoped, "a +1")
        self.catch_up()
        self.must(self.second, "ledger", "key-outcome", "P-1", "--scope", "z")
        rows = stored_rows(self.primary)
        standbys.switch(self.primary, self.backup)
        self.assertTrue(self.standby.promote("--planned")["planned"])
        self.assertIn("earlier attempt", self.must(self.second, *scoped, "j +1"))
        self.assertIn("too late",
                      self.refused("switch", self.primary, "--from", self.backup.url, "--cancel"))
        self.assertEqual(self.follower.wait(PATIENCE_S), 0)
        self.assertEqual(self.agent.wait(PATIENCE_S), 1)
        self.assertEqual(stored_rows(self.second), rows)
        self.assertTrue(self.transfer(self.second, "T-1")["replayed"])

    def test_holds_end_only_after_the_promotion(self):
        self.must(self.primary, "hold", "reserve", "10s", "--add", "a -10")
        standbys.switch(self.primary, self.backup)
        held = self.backup.newest()
        self.standby.wait_moment(self.follower, held + (11000 << COUNTER_BITS))
        before = self.must(self.second, "get", "a").strip()
        self.standby.promote()
        wait_until("it lapses", lambda: "100" in self.must(self.second, "get", "a"), PATIENCE_S)
        self.assertEqual(before, "90")

    def test_a_promotion_closes_the_backup_to_agents(self):
        self.transfer(self.primary, "T-1")
        self.catch_up()
        self.assertFalse(self.standby.promote("--replace-primary")["planned"])
        for _ in range(2):
            self.assertEqual(self.agent.wait(PATIENCE_S), 1)
            self.assertIn("promotion of a standby has closed", self.agent.tail(1))
            self.agent.launch()
        self.backup.command("backup", "verify")


class Users(Sites):
    secure = True

    def test_users_follow_the_primarys(self):
        def names():
            return [user["name"] for user in self.admin(self.second, "user", "list")["users"]]
        self.admin(self.primary, "user", "add", "ada")
        self.admin(self.primary, "settings", "set", "request-window", "12h", "--yes")
        wait_until("ada comes", lambda: "ada" in names(), PATIENCE_S)
        self.admin(self.primary, "user", "remove", "ada")
        wait_until("ada goes", lambda: "ada" not in names(), PATIENCE_S)
        self.assertIn("12h", str(self.admin(self.second, "settings", "get")))
        self.admin(self.primary, "settings", "set", "request-window", "", "--yes")
        wait_until("the window is reset", lambda: "12h" not in str(
            self.admin(self.second, "settings", "get")), PATIENCE_S)
        code, _, err = run(["admin", "user", "add", "bob", "--placement",
                            self.second.placement_address, *self.access(self.second)])
        self.assertNotEqual(code, 0)
        self.assertIn("at its primary", err)

    def admin(self, servers, *arguments):
        code, out, err = run(["admin", *arguments, "--json", "--placement",
                              servers.placement_address, *self.access(servers)])
        self.assertEqual(code, 0, out + err)
        return json.loads(out)


if __name__ == "__main__":
    unittest.main()
