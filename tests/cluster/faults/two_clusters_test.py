#!/usr/bin/python3
"""`flotilla new-identity`, and servers that are given the members of two clusters."""
# Takes about 25 s.
# Only in CI: it needs several seconds of processor time.

import re
import shutil
import unittest

import cluster
from backups import PATIENCE_S, Backup
from cluster import Cluster, Process, run, wait_until

FEED = ["feed", "run", "audit", "--to", "-", "--once", "--placement"]


def address(*processes):
    return ",".join(f"127.0.0.1:{process.port}" for process in processes)


def give(process, flag, value):
    if flag not in process.arguments:
        process.arguments += [flag, ""]
    process.arguments[process.arguments.index(flag) + 1] = value
    return process


def put(server, value):
    wait_until("a write", lambda: run(["put", "k", value, "--router", address(server)])[0] == 0, 60)


def get(server):
    return wait_until("a read", lambda: run(["get", "k", "--router", address(server)])[1].strip())


def new_identity(directory, *options):
    return run(["new-identity", "--copy", "staging", "--data-dir", directory, *options])


class TwoClusters(unittest.TestCase):
    def twin(self, c, original):
        """The same command line, with another port and directory."""
        port = cluster.free_port()
        twin = Process(f"{original.name}-{port}", c.directory, original.arguments, port)
        if "--data-dir" in twin.arguments:
            give(twin, "--data-dir", c.path(twin.name))
        self.addCleanup(lambda: twin.child and twin.kill())
        return give(twin, "--listen", address(twin))

    def copy_all(self, c):
        members, nodes = ([self.twin(c, p) for p in group] for group in (c.members, c.nodes))
        for process in c.processes():
            if process.running():
                process.kill()
        ids = set()
        for original, copy in zip(c.members + c.nodes, members + nodes):
            shutil.copytree(c.path(original.name), c.path(copy.name))
            give(copy, "--join" if copy in members else "--placement", address(*members))
            for words in "now belongs", "already has":
                code, out, err = new_identity(c.path(copy.name), "--yes")
                self.assertEqual(code, 0, err)
                self.assertIn(words, out)
                ids.add(out.split()[-1])
        self.assertEqual(len(ids), 1)
        return members, nodes

    def run_side_by_side(self, c, members, nodes):
        c.start()
        for process in members + nodes:
            process.start()
        self.assertEqual(get(nodes[0]), "before")
        put(c.router, "original")
        put(nodes[0], "copy")
        self.assertEqual((get(c.router), get(nodes[-1])), ("original", "copy"))
        for process in c.processes() + members + nodes:
            self.assertTrue(process.running(), process.tail())
            self.assertNotRegex(process.log(), "belongs to cluster|placement_foreign")
        for copy in members + nodes:
            self.assertNotRegex(copy.log(), address(*c.processes()).replace(",", "|"))

    def test_a_copy_leaves_the_backups_and_feeds_of_its_original_alone(self):
        with Cluster(nodes=3, ranges=1) as c:
            put(c.router, "before")
            backup = Backup(c.path("backup"), [])
            self.assertEqual(backup.agent(c, "--keep-history").launch().wait(PATIENCE_S), 0)
            self.assertEqual(run([*FEED, c.placement_address])[0], 0)
            members, nodes = self.copy_all(c)
            self.assertIn("add --yes", new_identity(c.path("node1"))[2])
            self.assertEqual(new_identity(c.path("none"), "--yes")[0], 2)
            self.run_side_by_side(c, members, nodes)
            self.assertIn("in use", new_identity(c.path("node1"), "--yes")[2])
            agent = give(backup.agent(c), "--placement", address(*members))
            self.assertNotEqual(agent.launch().wait(PATIENCE_S), 0)
            self.assertIn("cluster", agent.tail(1))
            self.assertIn("--new-sink", run([*FEED, address(*members)])[2])
            self.assertIn('"copy"', run([*FEED, address(*members), "--new-sink"])[1])
            self.assertIn('"original"', run([*FEED, c.placement_address])[1])
            self.assertEqual(backup.agent(c).launch().wait(PATIENCE_S), 0)

    def test_a_member_that_is_behind_applies_its_entries_under_the_new_identity(self):
        with Cluster(nodes=1, ranges=1, members=3, secure=True) as c:
            c.leading_member()
            c.members[2].kill()
            c.nodes[0].kill()
            give(c.nodes[0], "--labels", "zone=said").start()
            # A member that refused that start would let the next one undo this.
            c.admin("node", "label", 1, "zone=set")
            put(c.router, "before")
            members, nodes = self.copy_all(c)
            self.run_side_by_side(c, members, nodes)
            copy = ["--placement", address(*members)]
            wait_until("the member leads", lambda: run(
                ["admin", "members", "transfer-leader", "--member", 3, *copy])[0] == 0)
            nodes[0].kill()
            put(nodes[0].start(), "later")
            self.assertIn("zone=set", run(["admin", "nodes", *copy])[1])

    def test_status_tells_what_a_copy_with_few_servers_lacks(self):
        with Cluster(nodes=3, ranges=1, placement_options=["--timestamp-window-ms", "10"]) as c:
            members, nodes = self.copy_all(c)
            for process in members + nodes[:1]:
                process.start()
            status = ["admin", "status", "--placement", address(*members)]
            wait_until("it asks for servers", lambda: "start the remaining" in run(status)[1])
            told = " ".join(run(status)[1].split())
            self.assertIn("too few servers have confirmed it", told)
            self.assertEqual(told.count("SERVE: it has not registered since the move"), 2, told)

    def test_commands_refuse_a_mixed_list_and_pass_over_a_hung_member(self):
        with Cluster(nodes=1, ranges=1, secure=False) as c, \
                Cluster(nodes=1, ranges=1, secure=False) as other:
            mixed = ["--placement", address(c.placement, other.placement)]
            for command in (["admin", "status"], ["admin", "range", "split", "--key", "k"],
                            FEED[:-1], ["backup", "run", "--to", c.path("backup")]):
                # A member that answers 250 ms after the other is passed over as hung.
                code, _, err = wait_until(f"{command} hears both members",
                                          lambda: (ran := run([*command, *mixed]))[0] != 0 and ran)
                self.assertEqual(code, 2, err)
                self.assertIn("names different clusters", err)
            self.assertEqual(run(["admin", "status", "--node", address(c.nodes[0]), *mixed])[0], 0)
            other.placement.pause()
            self.assertEqual(run(["admin", "nodes", *mixed])[::2], (0, ""))
            other.placement.resume()

    def test_a_wrong_port_in_the_list_is_reported_and_passed_over(self):
        with Cluster(nodes=1, ranges=1, secure=False) as c:
            node = c.nodes[0]
            node.kill()
            give(node, "--placement", address(c.router, c.placement)).start()
            self.assertRegex(node.log(), f"placement_foreign.*{address(c.router)}")
            c.placement.kill()
            wait_until("the node looks elsewhere", lambda: "placement_waiting" in node.log())
            c.placement.start()
            put(node, "served")

    def test_a_mixed_list_is_reported_and_ends_no_running_server(self):
        with Cluster(nodes=1, ranges=1, loops=3, secure=False) as c, \
                Cluster(nodes=1, ranges=1, secure=False) as other:
            node, mixed = c.nodes[0], address(other.placement, c.placement)
            lists = (node, "--placement"), (c.router, "--placement"), (c.placement, "--join")
            for server, flag in lists:
                new = give(self.twin(c, server), flag, mixed)
                self.assertEqual(new.launch().wait(), 1)
                self.assertIn("names different clusters", new.tail(1))
            for server, flag in (c.placement, "--join"), (node, "--placement"):
                server.kill()
                give(server, flag, mixed).start()
                self.assertRegex(server.log(), f"placement_foreign.*{address(other.placement)}")
            put(other.router, "theirs")
            put(node, "ours")
            self.assertEqual({get(node) for _ in range(6)}, {"ours"})
            # The other cluster even takes the address of this one's placement.
            c.placement.kill()
            other.placement.kill()
            give(other.placement, "--listen", address(c.placement)).start()
            wait_until("the node notices", lambda: re.search(
                f"placement_foreign.*{address(c.placement)}", node.log()))
            other.placement.kill()
            c.placement.start()
            put(node, "still ours")
            self.assertEqual(get(c.router), "still ours")


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
