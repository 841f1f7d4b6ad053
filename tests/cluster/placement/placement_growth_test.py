#!/usr/bin/python3
"""Placement grows from one member to three and loses the first. Nodes and the router were given
only that one: they find the others, and do so again after a restart."""

import pathlib
import sys
import unittest

import cluster
from cluster import Cluster, wait_until


def can_put(address):
    return cluster.run(["put", "key", "value", "--router", address])[0] == 0


def kept(directory):
    path = pathlib.Path(directory, "placement-members")
    return path.read_text() if path.exists() else ""


class Growth(unittest.TestCase):
    def test_the_first_member_is_lost(self):
        c = Cluster(nodes=1, ranges=1)
        c.router.arguments += ["--state-dir", c.path("router")]
        directories = [c.path("node1"), c.path("router")]
        servers = [c.nodes[0], c.router]
        with c:
            first = c.placement_address
            c.members += [c.make_member(2).start(), c.make_member(3).start()]
            others = [f"127.0.0.1:{member.port}" for member in c.members[1:]]
            c.placement_address = ",".join([first, *others])
            c.leading_member()
            # The router is idle, and nobody is redirected.
            wait_until("both know all members", lambda: all(
                address in kept(directory) for directory in directories for address in others))

            c.placement.kill()
            wait_until("writes go on", lambda: can_put(c.router_address))

            for server in servers:
                server.kill()
                server.start()
            for server in servers:
                wait_until(f"{server.name} serves", lambda: can_put(f"127.0.0.1:{server.port}"))

            self.check_removed_member_is_forgotten(c, directories, others)
            self.check_damaged_file_is_replaced(c)

    def check_removed_member_is_forgotten(self, c, directories, others):
        c.placement.start()
        c.leading_member()
        remove = ["admin", "members", "remove", "--member", others[1], "--yes",
                  "--placement", c.placement_address]
        wait_until("the first has caught up, so one may go", lambda: cluster.run(remove)[0] == 0)
        wait_until("both forget it", lambda: not any(others[1] in kept(d) for d in directories))
        for directory in directories:
            self.assertIn(others[0], kept(directory))

    def check_damaged_file_is_replaced(self, c):
        whole = kept(c.path("router"))
        c.router.kill()
        pathlib.Path(c.path("router"), "placement-members").write_text("\0nonsense")
        c.router.start()
        self.assertIn("placement_members_ignored", c.router.log())
        wait_until("the file is whole", lambda: kept(c.path("router")) == whole)

    def test_a_router_follows_its_command_line_to_another_cluster(self):
        with Cluster(nodes=1, ranges=1, secure=False) as c:
            c.router.kill()
            c.router.arguments += ["--state-dir", c.path("router")]
            c.router.start()
            wait_until("the router keeps its members", lambda: kept(c.path("router")))
            c.router.kill()
            away = f"127.0.0.1:{cluster.free_port()}"
            c.router.arguments[c.router.arguments.index("--placement") + 1] = away
            c.router.start()
            self.assertIn("none of the addresses in --placement", c.router.log())
            wait_until("it has found no placement", lambda: "no_range_map" in c.router.log())
            code, _, err = cluster.run(
                ["put", "key", "value", "--router", c.router_address, "--timeout-ms", 1000])
            self.assertNotEqual(code, 0, err)


if __name__ == "__main__":
    cluster.need_binary()
    sys.exit(0 if unittest.main(verbosity=2, exit=False).result.wasSuccessful() else 1)
