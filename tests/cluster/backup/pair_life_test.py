#!/usr/bin/python3
"""A pair of sites outlives the loss of either placement, and its feeds outlive a planned switch."""

# Takes about 50 s.

import json
import os
import pathlib
import shutil
import unittest

import standbys
from backups import PATIENCE_S, Backup, stored_rows
from cluster import Cluster, Process, run, wait_until
from http_port import scrape
from sites import Operator, Sites


class LostPlacement(Operator):
    def back_up(self, servers):
        path = servers.path("placement.backup")
        self.assertEqual(run(["placement", "--backup", path, "--placement",
                              servers.placement_address])[0], 0)
        return path

    def lose(self, servers, backup, restarts_node=True, margin_ms=5000):
        servers.placement.kill()
        if restarts_node:
            servers.nodes[0].kill()
        shutil.rmtree(servers.path("placement"))
        self.assertEqual(run(["placement", "--restore", backup, "--data-dir",
                              servers.path("placement"), "--restore-margin-ms", margin_ms])[0], 0)
        servers.placement.start()
        if restarts_node:
            servers.nodes[0].start()


class LostAfterASwitch(LostPlacement, Sites):
    def test_both_sites_keep_their_roles_across_a_switch(self):
        of_primary, of_standby = self.back_up(self.primary), self.back_up(self.second)
        standbys.switch(self.primary, self.backup)
        self.standby.promote("--planned")
        self.lose(self.primary, of_primary)
        self.lose(self.second, of_standby)
        self.transfer(self.second, "T-1")
        self.assertEqual(self.primary.status()["role"], "demoted")
        self.check_refuses(self.primary, "switched over")


class OldBackups(LostPlacement):
    def test_a_second_restore_does_not_turn_time_back(self):
        servers = self.enterContext(Cluster(nodes=1, split_keys="m", secure=False))
        backup = self.back_up(servers)
        self.lose(servers, backup, margin_ms=3600000)
        self.must(servers, "put", "a", "1")
        servers.nodes[0].stop()  # by which it has stored its copy of the role
        self.lose(servers, backup, restarts_node=False)
        servers.nodes[0].start()
        self.must(servers, "put", "b", "1")
        self.assertEqual(set(stored_rows(servers)), {b"a", b"b"})

    def test_the_pair_goes_on_with_backups_from_before_it_began(self):
        primary = self.enterContext(Cluster(nodes=1, split_keys="m", secure=False))
        second = self.enterContext(Cluster(nodes=1, split_keys="m", secure=False))
        of_primary, of_standby = self.back_up(primary), self.back_up(second)
        backup = Backup(primary.path("copy"))
        standby = standbys.Standby(second, backup)
        agent = self.start(backup.agent(primary, "--continuous", "--interval", "100ms"))
        backup.wait_restorable(agent)
        follower = self.start(standby.follower())

        def pay(key):
            version = json.loads(self.must(primary, "put", key, "1", "--json"))["version"]
            standby.wait_moment(follower, int(version))

        def has_role(servers, name):
            return name in json.dumps(servers.admin("role", "list"))

        pay("first")
        primary.admin("role", "add", "tellers")
        wait_until("the standby has the role", lambda: has_role(second, "tellers"), PATIENCE_S)
        # A node hears of the backup's hold with its next heartbeat, and has it when it has stopped.
        for servers in primary, second:
            for _ in range(2):
                servers.nodes[0].stop()
                servers.nodes[0].start()
                servers.wait_led()
        self.lose(second, of_standby, restarts_node=False)
        pay("second")
        wait_until("it has the role again", lambda: has_role(second, "tellers"), PATIENCE_S)
        self.lose(primary, of_primary)
        pay("third")
        self.assertTrue(agent.running(), agent.tail())
        self.assertEqual(stored_rows(second), stored_rows(primary))


class Feeds(Sites):
    def feed(self, servers, name, *options):
        return run(["feed", "run", name, "--prefix", "pay/", "--to", self.primary.path(name),
                    "--once", "--placement", servers.placement_address, *options], PATIENCE_S)

    def delivered(self, name):
        files = sorted(pathlib.Path(self.primary.path(name), "changes").iterdir())
        lines = [json.loads(line) for file in files for line in file.read_text().splitlines()]
        return [line["key"] for line in lines if "key" in line]

    def test_a_feed_goes_on_into_the_same_files_there_and_back(self):
        self.assertEqual(self.feed(self.primary, "audit")[0], 0)
        self.must(self.primary, "put", "pay/1", "1")
        running = self.start(Process("feed", self.primary.directory, [
            "feed", "run", "other", "--to", "-", "--placement", self.primary.placement_address]))
        wait_until("the other feed runs", lambda: "resolved" in running.log(), PATIENCE_S)
        standbys.switch(self.primary, self.backup)
        self.standby.promote("--planned")
        self.assertEqual(running.wait(PATIENCE_S), 2)
        self.assertIn(self.second.status()["cluster_id"], running.tail())
        self.must(self.second, "put", "pay/2", "1")

        third = self.enterContext(Cluster(nodes=1, split_keys="m", secure=False))
        backup = Backup(third.path("copy"))
        agent = self.start(backup.agent(self.second, "--continuous", "--interval", "100ms"))
        backup.wait_restorable(agent)
        standby = standbys.Standby(third, backup)
        standby.wait_moment(self.start(standby.follower()))
        err = self.refused("switch", self.second, "--from", backup.url)
        self.assertIn("still need: audit, other.", err)
        self.assertIn("still serves clients", err)
        self.assertEqual(self.feed(self.second, "audit")[0], 0)
        self.must(self.second, "put", "pay/3", "1")
        err = self.refused("switch", self.second, "--from", backup.url)
        self.assertIn("still need: other.", err)
        standbys.switch(self.second, backup, "--abandon-feeds")
        standby.promote("--planned")
        self.must(third, "put", "pay/4", "1")
        code, _, err = self.feed(third, "audit")
        self.assertEqual(code, 0, err)
        self.assertEqual(self.delivered("audit"), ["pay/1", "pay/2", "pay/3", "pay/4"])
        self.assertIn("begin again with --scan", self.feed(third, "other")[2])


class Stalls(Sites):
    def await_stall(self, words):
        def found():
            return words in (self.standby.state().get("stalled") or "")
        wait_until(f"the status says '{words}'", found, PATIENCE_S)
        self.assertFalse(self.second.status()["healthy"])
        self.assertEqual(scrape(self.second.placement)["flotilla_cluster_standby_stalled"], 1)

    def test_the_status_says_why_the_standby_stands_still(self):
        self.second.nodes[0].pause()
        self.must(self.primary, "put", "a", "1")
        wait_until("it stalls", lambda: self.standby.state().get("stalled"), PATIENCE_S)
        self.second.nodes[0].resume()
        wait_until("it advances", lambda: not self.standby.state().get("stalled", 1), PATIENCE_S)
        os.rename(self.backup.url, self.backup.url + ".away")
        self.await_stall(self.backup.url)
        self.follower.kill()
        self.await_stall("no follower has been heard")


if __name__ == "__main__":
    unittest.main()
