#!/usr/bin/python3
"""Whatever an operator runs at either site, one cluster takes the writes, and none is lost."""

# Takes about 70 s.

import json
import os
import pathlib
import re
import shlex
import signal
import unittest

import standbys
from backups import PATIENCE_S, Backup, stored_rows
from cluster import Cluster, run, wait_until
from sites import Operator, Sites


class Pair(Operator):
    def status(self, servers):
        return servers.admin("status", *self.access(servers))

    def findings(self, servers):
        return " ".join(finding["what"] for finding in self.status(servers)["findings"])


class StoppedStandby(Sites):
    def test_a_switch_needs_a_follower(self):
        self.follower.kill()
        self.assertIn("no standby has reached",
                      self.refused("switch", self.primary, "--from", self.backup.url))
        self.transfer(self.primary, "T-1")
        self.follower.launch()  # it meets the call that was left, and then the new one
        standbys.switch(self.primary, self.backup)
        self.standby.promote("--planned")
        self.assertTrue(self.transfer(self.second, "T-1")["replayed"])

    def test_a_promotion_that_cannot_catch_up_closes_nothing(self):
        self.follower.kill()
        pieces = pathlib.Path(self.backup.url, "piece")
        intact = set(pieces.iterdir())
        self.backup.wait_restorable(self.agent, int(self.transfer(self.primary, "T-1")["version"]))
        (damaged,) = set(pieces.iterdir()) - intact
        good = damaged.read_bytes()
        damaged.chmod(0o600)
        damaged.write_bytes(good[:-20] + bytes(20))
        self.assertIn("keep it", self.refused("promote", self.second, "--from", self.backup.url,
                                              "--replace-primary"))
        self.backup.wait_restorable(self.agent, int(self.transfer(self.primary, "T-2")["version"]))
        damaged.write_bytes(good)
        self.follower.launch()
        self.catch_up()


class Replacement(Pair, Sites):
    def standby_command(self, command, servers, *options):
        return run(["standby", command, "--placement", servers.placement_address,
                    *self.access(servers), *options], PATIENCE_S)

    def lose_a_write(self):
        self.agent.stop(number=signal.SIGINT)
        self.transfer(self.primary, "lost")
        self.standby.promote("--replace-primary", *self.access(self.second))
        self.successor = self.second.status()["cluster_id"]

    def check_closed(self):
        self.check_refuses(self.primary, self.successor)
        self.assertIn(f"replaced by cluster {self.successor}", self.findings(self.primary))


class ReplacedSecurePrimary(Replacement):
    secure = True

    def test_an_agent_that_may_only_back_up_closes_it(self):
        for words in ("user add keeper", "role add keeper", "user grant keeper keeper"):
            self.primary.admin(*words.split(), *self.access(self.primary))
        self.primary.admin("role", "grant", "keeper", "backup", "", *self.access(self.primary))
        self.primary.issue("keeper", "user:keeper")
        keeper = ["--certs-dir", self.primary.certs("keeper")]
        self.assertNotEqual(run(["standby", "switch", "--from", self.backup.url, "--placement",
                                 self.primary.placement_address, *keeper], PATIENCE_S)[0], 0)
        self.lose_a_write()
        agent = self.start(self.backup.agent(self.primary, "--continuous", *keeper))
        self.assertEqual(agent.wait(PATIENCE_S), 1)
        self.assertIn(self.successor, agent.tail())
        self.check_closed()
        for server in (self.primary.placement, self.primary.nodes[0]):
            server.kill()
            server.start()
        self.check_refuses(self.primary, self.successor)

    def test_a_switch_closes_it_and_its_advice_works(self):
        self.lose_a_write()
        code, _, err = self.standby_command("switch", self.primary, "--from", self.backup.url)
        self.assertEqual(code, 1, err)
        self.check_closed()
        listing, reopening = (shlex.split(line) for line in re.findall(r"`flotilla (.*?)`", err))
        here = ["--placement", self.primary.placement_address, *self.access(self.primary)]
        code, out, err = run([*listing, *here], PATIENCE_S)
        self.assertEqual(code, 0, err)
        changes = [json.loads(line) for line in out.splitlines()]
        self.assertEqual([(change["key"], change["value"]) for change in changes],
                         [("a", "99"), ("z", "101")])
        self.assertIn("too late", self.standby_command(
            "switch", self.primary, "--from", self.backup.url, "--cancel")[2])
        self.assertEqual(run([*reopening, *here], PATIENCE_S)[0], 0)
        self.assertTrue(self.transfer(self.primary, "lost")["replayed"])
        self.assertIsNone(self.status(self.primary)["successor"])


class ReplacedPrimary(Replacement):
    def test_its_writes_can_be_listed_after_a_forced_promotion(self):
        self.follower.kill()
        self.must(self.primary, "delete", "j")
        code, out, err = self.standby_command("promote", self.second, "--force")
        self.assertEqual(code, 0, err)
        code, out, err = self.standby_command(
            "lost-writes", self.primary, "--after", re.search(r"version (\d+)", out)[1])
        self.assertEqual((code, json.loads(out)["key"], json.loads(out)["deleted"]), (0, "j", True))
        self.assertIn("is open", err)

    def test_it_can_be_closed_after_a_forced_promotion(self):
        code, _, err = self.standby_command("promote", self.second, "--force")
        self.assertEqual(code, 0, err)
        self.successor = self.second.status()["cluster_id"]
        _, *closing = shlex.split(re.search(r"`flotilla (.*?)`", err)[1])
        self.assertIn("successor itself",
                      self.standby_command(closing[0], self.second, *closing[1:])[2])
        self.assertEqual(self.standby_command(closing[0], self.primary, *closing[1:])[0], 0)
        for options in [], ["--cancel"]:
            code, _, err = self.standby_command(
                "switch", self.primary, "--from", self.backup.url, *options)
            self.assertTrue(code == 1 and "lost-writes --after VERSION" in err, err)
        self.check_closed()
        self.assertEqual(self.standby_command("switch", self.primary, "--cancel", "--force")[0], 0)
        self.transfer(self.primary, "T-1")

    def test_only_a_finished_switch_lets_it_be_emptied(self):
        standbys.switch(self.primary, self.backup, *self.access(self.primary))
        self.standby.promote("--planned", *self.access(self.second))
        self.assertEqual(self.agent.wait(PATIENCE_S), 1)
        code, out, err = self.standby_command("switch", self.primary, "--from", self.backup.url)
        self.assertEqual(code, 0, err)
        self.assertIn("may be emptied", out)
        self.assertEqual(self.standby_command("switch", self.primary, "--cancel", "--force")[0], 0)
        self.transfer(self.primary, "late")
        code, _, err = self.standby_command("switch", self.primary, "--from", self.backup.url)
        self.assertEqual(code, 1, err)
        self.assertIn("lacks the writes", err)


class WayBack(Pair):
    def empty_cluster(self, *placement_options):
        return self.enterContext(
            Cluster(nodes=1, split_keys="e", secure=False, placement_options=placement_options))

    def test_a_follower_closes_its_cluster_before_there_is_a_copy(self):
        self.start_primary()
        third = self.empty_cluster()
        later = Backup(third.path("later"))
        os.mkdir(later.url)
        standby = standbys.Standby(third, later)
        follower = self.start(standby.follower())
        wait_until("it waits", lambda: "whole copy" in follower.log(), PATIENCE_S)
        self.check_refuses(third, "standby follow")
        self.assertIn("awaits its first copy", self.findings(third))
        follower.kill()
        self.start(later.agent(self.primary, "--continuous", "--interval", "100ms"))
        standby.wait_moment(follower.launch(), self.mark())
        self.assertEqual(stored_rows(third), stored_rows(self.primary))

    def test_a_cluster_can_be_born_closed(self):
        self.start_primary()
        third = self.empty_cluster("--standby")
        self.check_refuses(third, "standby follow")
        standby = standbys.Standby(third, self.backup)
        standby.wait_moment(self.start(standby.follower()), self.mark())
        standby.promote("--replace-primary")
        third.placement.kill()
        third.placement.start()
        self.transfer(third, "T-1")

    def test_a_cluster_that_was_closed_by_mistake_can_be_opened(self):
        third = self.empty_cluster("--standby")
        (advice,) = re.findall(r"`flotilla (standby switch.*?)`", str(self.status(third)))
        self.assertEqual(run([*advice.split(), "--placement", third.placement_address])[0], 0)
        self.must(third, "put", "a", "1")

    def test_a_follower_leaves_a_primary_open(self):
        self.start_primary()
        self.backup.wait_restorable(self.agent)
        self.assertIn("not empty", self.refused("follow", self.primary, "--from", self.backup.url))
        self.transfer(self.primary, "T-1")
        empty = self.empty_cluster()
        own = Backup(empty.path("own"))
        self.assertEqual(own.agent(empty).launch().wait(PATIENCE_S), 0)
        self.assertIn("own backup", self.refused("follow", empty, "--from", own.url))
        self.must(empty, "put", "a", "1")


if __name__ == "__main__":
    unittest.main()
