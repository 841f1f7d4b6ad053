#!/usr/bin/python3
"""What a supervisor sees of the commands that run as services: SIGHUP, the start, and the log.

tests/package/under_systemd.py tries the same under systemd itself."""

import contextlib
import os
import re
import signal
import socket
import unittest

import cluster
from backups import PATIENCE_S, Backup
from cluster import Cluster, Process, run, wait_until
from standbys import Standby
from terminal import Terminal

cluster.need_binary()


def name_as_journal(process: Process, path: str) -> None:
    with open(path, "ab") as file:
        found = os.fstat(file.fileno())
    process.wrapper = ["env", f"JOURNAL_STREAM={found.st_dev}:{found.st_ino}"]


def wait_for_line(process: Process, pattern: str) -> str:
    def line() -> re.Match[str] | None:
        has_ended = not process.running()
        found = re.search(rf"(?m)^.*{pattern}.*\n", process.log())
        assert found or not has_ended, f"{process.name} has ended:\n{process.tail()}"
        return found
    return wait_until(f"{process.name} says {pattern}", line, PATIENCE_S)[0]


class Services(unittest.TestCase):
    def launch(self, process: Process) -> Process:
        self.addCleanup(lambda: process.running() and process.kill())
        return process.launch()

    def supervise(self, process: Process) -> socket.socket:
        """Launches it, and returns the socket at which it notifies systemd."""
        systemd = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        systemd.bind("")  # an abstract name
        systemd.settimeout(PATIENCE_S)
        process.wrapper = ["env", f"NOTIFY_SOCKET=@{systemd.getsockname()[1:].decode()}"]
        self.launch(process)
        return systemd

    def test_sighup_stops_no_service(self) -> None:
        """Three of them, since the third SIGTERM would end a process at once."""
        with (Cluster(nodes=1, ranges=1, secure=False) as c,
              Cluster(nodes=1, ranges=1, secure=False) as second):
            backup = Backup(c.path("backup"))
            standby = Standby(second, backup)
            agent = self.launch(backup.agent(c, "--continuous", "--interval", "200ms"))
            backup.wait_restorable(agent)
            follower = self.launch(standby.follower())
            feed = self.launch(Process("feed", c.directory, [
                "feed", "run", "all", "--to", "-", "--placement", c.placement_address]))
            wait_for_line(feed, "feed all begins")
            standby.wait_moment(follower)
            services = [follower, feed, agent, *reversed(c.processes())]
            for process in services:
                for count in 1, 2, 3:
                    process.child.send_signal(signal.SIGHUP)
                    wait_until(f"{process.name} takes SIGHUP", lambda: not process.running()
                               or process.log().lower().count("sighup") == count)
                    self.assertTrue(process.running(), process.name)
            code, _, err = run(["put", "after-the-signals", "", "--router", c.router_address])
            self.assertEqual(code, 0, err)
            wait_for_line(feed, "after-the-signals")
            for process in services:
                self.assertEqual(process.stop(PATIENCE_S, signal.SIGINT), 0, process.tail())

    def test_a_server_ends_with_its_terminal(self) -> None:
        with contextlib.closing(Cluster(nodes=1, ranges=1)) as c:
            command = ["env", "--default-signal=HUP", cluster.BIN, *c.placement.arguments]
            with Terminal(command, cluster.environment()) as terminal:
                terminal.expect(" ready ")
                terminal.child.send_signal(signal.SIGHUP)
                self.assertEqual(terminal.finish()[0], -signal.SIGHUP)

    def test_each_server_tells_systemd_of_its_start(self) -> None:
        with contextlib.closing(Cluster(nodes=1, ranges=1)) as c:
            for process in c.processes():
                self.assertEqual(self.supervise(process).recv(200).split()[0], b"READY=1")

    def test_a_wait_for_placement_does_not_hold_up_a_boot(self) -> None:
        """One node has its certificate, and the other waits for it."""
        c = Cluster(nodes=1, ranges=1, secure=True)
        c.placement.arguments += ["--ca-dir", c.path("ca")]
        with c:
            joiner = Process("joiner", c.directory, [
                "node", "--data-dir", c.path("joiner"), "--certs-dir", c.certs("joiner"),
                "--join-token", c.admin("join-token")["token"], "--placement", c.placement_address,
                "--listen", f"127.0.0.1:{(port := cluster.free_port())}"], port)
            c.nodes[0].stop()
            c.placement.stop()
            waiting = {node: self.supervise(node) for node in (c.nodes[0], joiner)}
            for node, systemd in waiting.items():
                self.assertRegex(systemd.recv(200), b"^READY=1\nSTATUS=.*waiting for placement")
                self.assertFalse(os.path.exists(node.ready_path))
            c.placement.start()
            for node, systemd in waiting.items():
                self.assertEqual(systemd.recv(200), b"READY=1\nSTATUS=")
                self.assertTrue(os.path.exists(node.ready_path))

    def test_lines_for_the_journal_begin_with_their_priority(self) -> None:
        with Cluster(nodes=1, ranges=1, secure=False) as c:
            agent = Backup(c.path("backup")).agent(c, "--continuous", "--interval", "200ms")
            rival = Process("rival", c.directory, c.nodes[0].arguments)  # the directory is locked
            for process in agent, rival, c.router:
                name_as_journal(process, process.log_path)
            self.assertRegex(wait_for_line(self.launch(agent), "beginning a new"), "^<6>flotilla ")
            self.assertRegex(wait_for_line(self.launch(rival), "flotilla node: "), "^<3>flotilla ")
            c.placement.kill()
            self.assertRegex(wait_for_line(agent, "trying again"), "^<4>flotilla ")
            c.router.kill()
            os.truncate(c.router.log_path, 0)
            c.router.launch()
            self.assertRegex(wait_for_line(c.router, " info ready "), r"^<6>\d{4}-")
            self.assertRegex(wait_for_line(c.router, "Z warn "), r"^<4>\d{4}-")

    def test_an_inherited_variable_changes_no_line(self) -> None:
        with contextlib.closing(Cluster(nodes=1, ranges=1)) as c:
            name_as_journal(c.placement, c.path("another stream"))
            self.assertRegex(wait_for_line(c.placement.launch(), " info ready "), r"^\d{4}-")


if __name__ == "__main__":
    unittest.main()
