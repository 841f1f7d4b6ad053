#!/usr/bin/python3
"""Copies of data directories never touch the original, and a cluster can still move."""

# Only in CI: it starts dozens of servers, and the simulator's scenario `copies` has the same rules.
# Takes about 35 s.

import shutil
import sys
import unittest

import cluster
from cluster import Cluster, Process, wait_until


def address(process):
    return f"127.0.0.1:{process.port}"


def give(process, flag, value):
    if flag not in process.arguments:
        process.arguments += [flag, ""]
    process.arguments[process.arguments.index(flag) + 1] = value


def stop_all(c):
    for process in reversed(c.processes()):
        if process.running():
            assert process.stop() == 0, process.tail()


def put(server, value):
    command = ["put", "k", value, "--router", address(server)]
    wait_until("a write", lambda: cluster.run(command)[0] == 0, 60)


def get(server):
    command = ["get", "k", "--router", address(server)]
    return wait_until("a read", lambda: cluster.run(command)[1].strip(), 60)


class Copies(unittest.TestCase):
    def copy(self, c, original):
        """The same command line, on a copy of the directory and at another port."""
        port = cluster.free_port()
        copy = Process(f"{original.name}-{port}", c.directory, original.arguments, port)
        if original.running():
            original.pause()
        shutil.copytree(c.path(original.name), c.path(copy.name))
        if original.running():
            original.resume()
        give(copy, "--data-dir", c.path(copy.name))
        give(copy, "--listen", address(copy))
        self.addCleanup(lambda: copy.child and copy.kill())
        return copy

    def copy_all(self, c):
        members, nodes = ([self.copy(c, p) for p in group] for group in (c.members, c.nodes))
        for member in members[1:]:
            give(member, "--join", address(members[0]))
        for node in nodes:
            give(node, "--placement", ",".join(map(address, members)))
        return members, nodes

    def refusal(self, process):
        self.assertEqual(process.launch().wait(40), 1, process.tail())
        return process.log().splitlines()[-1]

    def test_snapshots_of_running_servers_are_refused(self):
        with Cluster(nodes=1, ranges=1, members=3, secure=True) as c:
            c.leading_member()
            put(c.router, "original")
            members, nodes = self.copy_all(c)
            for original, copy in zip(c.members + c.nodes, members + nodes):
                self.assertRegex(self.refusal(copy),
                                 f"is running at {address(original)}.*new-identity")
                give(copy, "--advertise", address(original))  # as a cloned machine does
                self.assertIn(f"is running at {address(original)}", self.refusal(copy))
            put(c.router, "unharmed")
            self.assertTrue(all(process.running() for process in c.processes()))

    def test_an_old_copy_does_not_take_a_stopped_members_place_but_the_member_may_move(self):
        with Cluster(nodes=1, ranges=1, members=3) as c:
            c.leading_member()
            member = c.members[0]
            member.kill()
            old = self.copy(c, member)
            member.start()
            c.leading_member()
            member.kill()
            for _ in range(3):
                self.assertIn("is older than what", self.refusal(old))
            moved = self.copy(c, member).start()
            wait_until("it is listed", lambda: address(moved) in str(c.admin("members", "list")))
            self.assertIn(f"is running at {address(moved)}", self.refusal(member))

    def test_the_original_comes_back_beside_a_copy_that_lacks_servers(self):
        for count in (1, 3):
            with self.subTest(members=count), Cluster(nodes=3, ranges=1, members=count) as c:
                c.leading_member()
                put(c.router, "before")
                stop_all(c)
                members, nodes = self.copy_all(c)
                for process in members[:2] + nodes[:2]:
                    process.start()
                self.assertEqual(get(nodes[0]), "before")
                c.start()
                put(c.router, "original")
                put(nodes[0], "copy")
                self.assertEqual([get(p) for p in c.nodes + nodes[:2]],
                                 ["original"] * 3 + ["copy"] * 2)
                for original in c.members + c.nodes:
                    self.assertNotIn(address(original), "".join(
                        line for copy in members[:2] + nodes[:2]
                        for line in copy.log().splitlines() if "rpc_link" in line))
                # A node of the original is sent to the copy, which still misses that very node.
                c.nodes[2].kill()
                give(c.nodes[2], "--placement", address(members[0]))
                self.assertIn("has served another copy", self.refusal(c.nodes[2]))
                give(c.nodes[2], "--placement", c.placement_address)
                self.assertEqual(get(c.nodes[2].start()), "original")
                stop_all(c)
                for late in members[2:] + nodes[2:]:
                    late.start()
                self.assertEqual(get(nodes[2]), "copy")
                for late in members[2:]:
                    wait_until("it follows", lambda: "placement_relocated" in late.log())
            self.doCleanups()

    def test_a_running_node_ignores_a_copy_in_its_list(self):
        with Cluster(nodes=1, ranges=1) as c:
            node = c.nodes[0]
            copy = self.copy(c, c.placement)
            node.kill()
            give(node, "--placement", f"{c.placement_address},{address(copy)}")
            put(node.start(), "before")
            c.placement.kill()
            copy.start()
            wait_until("the copy serves", lambda: "placement_leader" in copy.log())
            code, _, _ = cluster.run(
                ["put", "k", "x", "--router", address(node), "--timeout-ms", 3000])
            self.assertNotEqual(code, 0, "it took the copy's timestamps")
            c.placement.start()
            put(node, "after")
            self.assertNotIn("placement_node ", copy.log())

    def test_a_member_without_an_address_and_its_nodes_restart_in_any_order(self):
        with Cluster(nodes=3, ranges=1) as c:
            give(c.placement, "--listen", f"0.0.0.0:{c.placement.port}")
            c.placement.arguments += [] if c.secure else ["--insecure-listen-anywhere"]
            node = c.nodes[0]
            for value in ("first", "second"):
                c.placement.kill()
                for _ in range(2):
                    node.kill()
                    waits = node.log().count("what=registration")
                    node.launch()
                    wait_until("it waits", lambda: node.log().count("what=registration") > waits)
                c.placement.start()
                node.wait_ready()
                put(c.router, value)
                self.assertEqual([get(p) for p in c.nodes], [value] * 3)


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(argv=sys.argv, verbosity=2)
