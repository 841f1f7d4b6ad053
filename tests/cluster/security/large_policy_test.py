#!/usr/bin/python3
"""Users and roles grow past 512 KiB only with consent, and then still reach every server."""

# Takes about 10 s.
# Only in CI: it needs several seconds of processor time.

import pathlib
import unittest
from typing import Any

import cluster
from backups import Backup
from cluster import Cluster, run, wait_until

ROLES, GRANTS = 40, 64
ROLE_ADD, ROLE_GRANT, READ = 6, 8, 1


class LargePolicy(unittest.TestCase):
    def setUp(self) -> None:
        self.c = self.enterContext(Cluster(nodes=1, ranges=1, secure=True))
        cluster.generated_client(self.c.directory, "auth")
        self.messages, self.services = cluster.generated_client(self.c.directory, "placement")

    def placement_as(self, name: str) -> Any:
        channel = cluster.grpc_channel(self.c.placement_address, certs=self.c.certs(name))
        return self.services.PlacementStub(self.enterContext(channel))

    def grant_long_prefixes(self, role: str, stub: Any) -> str:
        """Returns the first refusal."""
        def start(**change: Any) -> Any:
            return stub.Admin.future(self.messages.AdminRequest(
                what="ACCESS_CHANGE", access={"role": role, **change}), 30)
        start(kind=ROLE_ADD).result()
        for first in range(0, GRANTS, 16):
            calls = [start(kind=ROLE_GRANT, prefix=b"%0256d" % number, permissions=READ)
                     for number in range(first, first + 16)]
            for outcome in [call.result().outcome for call in calls]:
                if outcome.code:
                    return str(outcome.text)
        return ""

    def wait_writes(self, ada: str, allowed: bool) -> None:
        put = ["put", "a", "v", "--router", self.c.router_address, "--certs-dir", ada]
        wait_until(f"ada may write: {allowed}", lambda: (run(put)[0] == 0) == allowed, poll_s=0.1)

    def test_growth_needs_consent_and_reaches_routers_and_backups(self) -> None:
        c, root = self.c, self.placement_as("root")
        ada = c.issue("ada", "user:ada")
        c.admin("user", "add", "ada")
        c.admin("settings", "set", "large-policy", "off")
        roles = [f"r{number:02}" for number in range(ROLES)]
        refusals = (self.grant_long_prefixes(role, root) for role in roles)
        self.assertIn("settings set large-policy on", next(filter(None, refusals)))
        self.assertIn("large-policy", str(c.status()["notes"]))

        c.admin("settings", "set", "large-policy", "on")
        self.assertFalse(any(refusals))
        self.assertEqual([n for n in c.status()["notes"] if "paused" not in n["what"]], [])
        listed = c.admin("role", "list")
        self.assertEqual(list(listed), ["roles"])
        self.assertEqual([role["name"] for role in listed["roles"]], ["monitor", *roles, "root"])

        backup = Backup(c.path("copy"))
        agent = backup.agent(c, "--continuous", "--interval", "200ms").launch()
        self.addCleanup(agent.kill)
        backup.wait_restorable(agent)
        manifests = pathlib.Path(backup.url, "manifest")
        earlier = set(manifests.iterdir())
        c.admin("user", "grant", "ada", "root")
        self.wait_writes(ada, True)
        c.router.stop()
        c.router.start()
        self.wait_writes(ada, True)
        c.admin("user", "revoke", "ada", "root")
        self.wait_writes(ada, False)
        c.admin("user", "grant", "ada", "r01")
        backup.wait_restorable(agent, backup.wait_restorable(agent, backup.newest() + 1) + 1)
        later = set(manifests.iterdir()) - earlier
        self.assertLess(max(path.stat().st_size for path in later), 1000)

        users = c.admin("user", "list")
        with Cluster(nodes=1, ranges=1, secure=True) as restored:
            backup.restore(restored)
            self.assertEqual(restored.admin("user", "list"), users)
            self.assertEqual(restored.admin("role", "list"), listed)


if __name__ == "__main__":
    unittest.main()
