#!/usr/bin/python3
"""With --bootstrap, a cluster is created only if all members are empty, and then only one."""

import json
import pathlib
import shutil
import tempfile
import unittest
from typing import Any

import cluster
from backups import PATIENCE_S
from cluster import wait_until


class Bootstrap(unittest.TestCase):
    def setUp(self) -> None:
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.ports = [cluster.free_port() for _ in range(3)]
        self.addresses = ",".join(f"127.0.0.1:{port}" for port in self.ports)

    def launch(self, number: int, program: str, *arguments: Any) -> Any:
        member = cluster.Process(f"member{number}", str(self.top), [
            *arguments, "--insecure", "--listen", f"127.0.0.1:{self.ports[number]}",
            "--replication-factor", 1], self.ports[number], program=program)
        pathlib.Path(member.log_path).unlink(missing_ok=True)
        self.addCleanup(lambda: member.running() and member.kill())
        return member.launch()

    def volume(self, number: int) -> pathlib.Path:
        (self.top / str(number)).mkdir(exist_ok=True)
        return self.top / str(number)

    def on_host(self, number: int) -> Any:
        return self.launch(number, cluster.BIN, "placement", "--data-dir", self.volume(number),
                           "--bootstrap", "--join", self.addresses)

    def in_container(self, number: int) -> Any:
        """By the image's script, with other paths."""
        script = pathlib.Path(cluster.ROOT, "debian/image/flotilla-member").read_text()
        script = script.replace("/var/lib/flotilla", str(self.volume(number)))
        script = script.replace("exec flotilla", f"exec '{cluster.BIN}'")
        script = f"FLOTILLA_PLACEMENT={self.addresses}\n{script}"
        return self.launch(number, "sh", "-c", script, "-")

    def waits(self, member: Any, reason: str) -> None:
        wait_until(f"it says '{reason}'", lambda: reason in member.log(), PATIENCE_S, 0.1)
        self.assertFalse(pathlib.Path(member.ready_path).exists())

    def cluster_of(self, members: list[Any]) -> str:
        """Its id, once all three vote. The commands refuse a list that names two clusters."""
        def ask(*words: str) -> Any:
            out = cluster.run(["admin", *words, "--json", "--placement", self.addresses])[1]
            return json.loads(out or "{}")

        for member in members:
            member.wait_ready(PATIENCE_S)
        wait_until("all vote", lambda: [("voter", True, 0)] * 3 == [
            (each["role"], each["alive"], each["behind_entries"])
            for each in ask("members", "list").get("members", [])], PATIENCE_S, 0.3)
        return str(wait_until("a status", lambda: ask("status").get("cluster_id"), PATIENCE_S, 0.3))

    def restored_directory(self) -> pathlib.Path:
        """Placement can be backed up once a node has given it ranges."""
        state, restored = self.top / "state", self.top / "restored"
        at = "--placement", self.addresses
        node = cluster.Process("node", str(self.top), [
            "node", "--insecure", "--data-dir", self.top / "node", "--listen", "127.0.0.1:0", *at])
        self.addCleanup(node.launch().kill)
        wait_until("a backup", lambda: cluster.run(["placement", "--backup", state, *at])[0] == 0,
                   PATIENCE_S, 0.3)
        code, _, error = cluster.run(["placement", "--restore", state, "--data-dir", restored])
        self.assertEqual(code, 0, error)
        return restored

    def test_a_first_start_needs_all_and_two_empty_members_are_not_enough(self) -> None:
        members = [self.on_host(0), self.on_host(1)]
        self.waits(members[0], "does not answer")
        self.assertEqual(members[0].stop(PATIENCE_S), 0)
        members = [self.on_host(0), members[1], self.on_host(2)]
        self.cluster_of(members)
        for member in members:
            member.kill()
        for number in 0, 1:
            shutil.rmtree(self.volume(number))
        self.waits(self.on_host(1), "does not answer")
        self.waits(self.on_host(0), f":{self.ports[2]} does not answer")

    def test_a_container_is_told_twice_and_then_restored(self) -> None:
        markers = [self.volume(number) / "create-cluster" for number in range(3)]
        for marker in markers[:2]:
            marker.touch()
        members = [self.in_container(number) for number in (2, 1)]
        for member in members:
            self.waits(member, "does not answer")
        members.append(self.in_container(0))
        self.waits(members[-1], "several members")
        markers[1].unlink()
        created = self.cluster_of(members)
        self.assertFalse(markers[0].exists())

        for member in members:
            member.kill()
        shutil.rmtree(self.volume(0) / "data")
        markers[0].touch()
        members = [self.in_container(0)]
        self.waits(members[0], "does not answer")
        members += [self.in_container(number) for number in (1, 2)]
        self.assertEqual(self.cluster_of(members), created)

        restored = self.restored_directory()
        for number, member in enumerate(members):
            member.kill()
            shutil.rmtree(self.volume(number))
        members = [self.in_container(number) for number in range(3)]
        self.waits(members[0], "is empty")
        restored.rename(self.volume(0) / "data")
        self.assertEqual(self.cluster_of(members), created)

    def test_a_lone_member_needs_no_others(self) -> None:
        self.addresses = f"127.0.0.1:{self.ports[0]}"
        (self.volume(0) / "create-cluster").touch()
        self.in_container(0).wait_ready(PATIENCE_S)
        self.assertFalse((self.volume(0) / "create-cluster").exists())

    def test_half_of_the_options_are_refused(self) -> None:
        for words in ["--bootstrap"], ["--bootstrap-file", str(self.top / "file")]:
            member = self.launch(0, cluster.BIN, "placement", "--data-dir", self.top / "d", *words)
            self.assertEqual(member.wait(PATIENCE_S), 2)
            self.assertIn(f"{words[0]} needs", member.log())


if __name__ == "__main__":
    cluster.need_binary()
    unittest.main(verbosity=2)
