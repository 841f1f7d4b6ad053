#!/usr/bin/python3
"""No drill, careless promotion, lost hold or user of backups takes a healthy primary down."""

# Takes about 60 s.
# Only in CI: each case starts two clusters.

import pathlib
import unittest

import standbys
from backups import PATIENCE_S, Backup
from cluster import Cluster, run, wait_until
from sites import Operator, Sites


class Pair(Sites):
    def standby_command(self, command, servers, *options):
        code, out, err = run(["standby", command, "--placement", servers.placement_address,
                              *options], 2 * PATIENCE_S)
        self.assertEqual(code, 0, out + err)
        return out + err

    def role(self, servers):
        """As of now, although the router keeps an answer for a while."""
        stub = self.stub(servers)

        def ask():
            return stub.Role(self.kv.RoleRequest(), PATIENCE_S, wait_for_ready=True)
        kept = ask().reached
        wait_until("the router asks again", lambda: ask().reached > kept, PATIENCE_S)
        return ask()


class Drills(Pair):
    def test_a_drill_catches_up_and_only_reads_the_backup(self):
        self.catch_up()
        self.follower.kill()
        self.backup.wait_restorable(self.agent, int(self.transfer(self.primary, "T-1")["version"]))
        self.agent.kill()
        objects = set(pathlib.Path(self.backup.url).rglob("*"))
        for _ in range(2):
            self.assertTrue(self.standby.promote("--drill")["drill"])
        self.assertEqual(self.follower.launch().wait(PATIENCE_S), 0)
        self.assertIn("left its pair",
                      self.refused("promote", self.second, "--from", self.backup.url))
        self.assertEqual(set(pathlib.Path(self.backup.url).rglob("*")), objects)
        self.assertTrue(self.transfer(self.second, "T-1")["replayed"])
        self.backup.wait_restorable(self.agent.launch(), self.mark())

    def test_a_drill_never_looks_like_a_primary(self):
        standbys.switch(self.primary, self.backup)
        self.assertIn("left the pair", self.standby_command("promote", self.second, "--drill"))
        self.assertEqual(self.follower.wait(PATIENCE_S), 0)
        own = Backup(self.second.path("own"))
        own.wait_restorable(self.start(own.agent(self.second, "--continuous")))
        role = self.role(self.second)
        self.assertEqual((role.drill, role.unproven, role.switched, role.promoted_at),
                         (True, True, False, 0))
        self.assertIn("left its pair", str(self.second.admin("status")["notes"]))
        standbys.switch(self.primary, self.backup, "--cancel")
        self.refused("promote", self.primary, "--drill")
        self.transfer(self.primary, "T-1")


class Consent(Pair):
    def check_needs_consent(self):
        self.assertIn("add --replace-primary",
                      self.refused("promote", self.second, "--from", self.backup.url))
        self.catch_up()

    def test_a_primary_that_has_just_stopped_needs_none(self):
        self.catch_up()
        self.check_needs_consent()
        self.agent.kill()
        self.assertFalse(self.standby.promote()["drill"])
        self.assertIn("real promotion", self.refused("promote", self.second, "--drill"))

    def test_a_switch_stands_for_it_until_that_is_cancelled(self):
        self.catch_up()
        standbys.switch(self.primary, self.backup)
        self.standby_command("switch", self.primary, "--cancel", "--force")
        self.catch_up()
        self.check_needs_consent()
        standbys.switch(self.primary, self.backup)
        self.assertTrue(self.standby.promote()["planned"])


class Reopenings(Pair):
    def check_agent_closes(self, agent):
        self.assertEqual(agent.wait(PATIENCE_S), 1)
        self.check_refuses(self.primary, "its standby, cluster")

    def test_a_reopening_overrides_only_the_promotion_before_it(self):
        self.standby.promote("--replace-primary")
        self.check_agent_closes(self.agent)
        self.assertIn("will not close",
                      self.standby_command("switch", self.primary, "--cancel", "--force"))
        self.assertEqual(self.agent.launch().wait(PATIENCE_S), 1)
        self.assertIn("was reopened", self.agent.tail(1))
        self.assertIn("was reopened",
                      self.refused("switch", self.primary, "--from", self.backup.url))
        later = Backup(self.primary.path("later"))
        agent = self.start(later.agent(self.primary, "--continuous", "--interval", "100ms"))
        later.wait_restorable(agent)
        third = standbys.Standby(self.enterContext(Cluster(nodes=1, secure=False)), later)
        third.wait_moment(self.start(third.follower()), self.mark())
        third.promote("--replace-primary")
        self.check_agent_closes(agent)

    def test_a_primary_without_its_hold_stays_proven_and_is_still_closed(self):
        self.agent.kill()
        for hold in self.primary.admin("holds", "list")["holds"]:
            self.primary.admin("holds", "drop", hold["name"], "--yes")
        self.assertFalse(self.role(self.primary).unproven)
        self.standby.promote()
        self.check_agent_closes(self.agent.launch())


class ClosingByHand(Operator):
    secure = True

    def test_it_needs_an_administrator(self):
        self.start_primary()
        self.backup.wait_restorable(self.agent)
        for words in ("user add keeper", "role add keeper", "user grant keeper keeper"):
            self.primary.admin(*words.split())
        self.primary.admin("role", "grant", "keeper", "backup", "")
        self.primary.issue("keeper", "user:keeper")
        code, _, err = run(["standby", "close", "--successor", "1" * 16, "--placement",
                            self.primary.placement_address, "--certs-dir",
                            self.primary.certs("keeper")], PATIENCE_S)
        self.assertNotEqual(code, 0)
        self.assertIn("standby close needs the permission admin", err)
        self.transfer(self.primary, "T-1")


if __name__ == "__main__":
    unittest.main()
