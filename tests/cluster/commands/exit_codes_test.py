#!/usr/bin/python3
"""A service exits with 2 only for a mistake, since no supervisor restarts it after that code.

The test starts itself again in a network and mount namespace of its own, which has only loopback.
It needs no privilege where user namespaces are allowed."""

import os
import pathlib
import subprocess
import sys
import unittest

import cluster
from cluster import Cluster, run, wait_until

UNSHARE = ["unshare", "--net", "--mount", *([] if os.geteuid() == 0 else ["--map-root-user"])]
MAY_PASS, MISTAKE = 1, 2
FAILING_FILE = "/proc/self/mem"  # reading its start gives EIO
UNASSIGNED = "192.0.2.1:7000"
PLAINTEXT = "--insecure", "--insecure-listen-anywhere"

cluster.need_binary()


def enter_namespace() -> None:
    if os.environ.get("EXIT_CODES_TEST_INSIDE"):
        return
    if subprocess.run([*UNSHARE, "ip", "link", "set", "lo", "up"], check=False).returncode != 0:
        cluster.skip("this machine allows no network namespace")
    os.environ["EXIT_CODES_TEST_INSIDE"] = "1"
    os.execvp("unshare", [*UNSHARE, sys.executable, *sys.argv])


def system(*words: str) -> None:
    subprocess.run(words, check=True)


class ExitCodes(unittest.TestCase):
    c: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        system("ip", "link", "set", "lo", "up")
        cls.c = cls.enterClassContext(Cluster(nodes=1, ranges=1, secure=False))
        cls.c.cert("create-ca")
        pathlib.Path(cls.c.path("nsswitch.conf")).write_text("hosts: files\n")
        system("mount", "--bind", cls.c.path("nsswitch.conf"), "/etc/nsswitch.conf")

    def expect(self, code: int, words: str, *arguments: str) -> None:
        with self.subTest(arguments):
            got, _, err = run(arguments)
            self.assertIn(words, err)
            self.assertEqual(got, code, err)

    def servers(self) -> list[list[str]]:
        placement = ["--placement", self.c.placement_address]
        return [["placement", "--data-dir", self.c.path("new-placement")],
                ["node", "--data-dir", self.c.path("new-node"), *placement],
                ["router", *placement]]

    def jobs(self, directory: str) -> list[list[str]]:
        """The backup, the feed and the follower."""
        return [["backup", "run", "--continuous", "--to", directory],
                ["feed", "run", "all", "--to", directory],
                ["standby", "follow", "--from", directory]]

    def test_a_name_or_an_address_that_is_not_there_yet(self) -> None:
        for server in self.servers():
            for address in UNASSIGNED, "db1.example:7000":
                self.expect(MAY_PASS, "cannot listen", *server, *PLAINTEXT, "--listen", address)
            self.expect(MISTAKE, "--listen", *server, *PLAINTEXT, "--listen", "db1.example")
        for option in "--http-listen", "--etcd-listen":
            self.expect(MAY_PASS, "cannot listen", *self.servers()[2], *PLAINTEXT,
                        "--listen", "127.0.0.1:0", option, UNASSIGNED)

    def test_a_certificate_that_is_valid_at_another_time(self) -> None:
        certs = "--no-insecure", "--certs-dir", self.c.issue("brief", "router", "--lifetime-s", 1)
        wait_until("it expires", lambda: "expired" in run(["get", "k", *certs, "--router",
                                                           self.c.router_address,
                                                           "--timeout-ms", 100])[2])
        for service in self.servers() + self.jobs(self.c.path("unused")):
            self.expect(MAY_PASS, "expired", *service, *certs)
        self.expect(MISTAKE, "expired", "backup", "run", "--to", self.c.path("unused"), *certs)
        self.expect(MISTAKE, "expired", "placement", "--backup", self.c.path("unused"), *certs)

        self.c.cert("create-ca", ca="other")
        other = pathlib.Path(self.c.issue("other", "router", ca="other"), "ca.crt")
        pathlib.Path(certs[-1], "ca.crt").write_text(other.read_text())
        self.expect(MISTAKE, "not valid under", "router", *certs)

    def test_a_directory_that_is_read_only(self) -> None:
        volume = self.c.path("volume")
        os.mkdir(volume)
        system("mount", "-t", "tmpfs", "-o", "ro,mode=700", "none", volume)
        self.addCleanup(system, "umount", volume)
        at = "--placement", self.c.placement_address
        for directory in volume, f"{volume}/new":
            for job in self.jobs(directory)[:2]:
                self.expect(MAY_PASS, "Read-only", *job, *at)
            self.expect(MISTAKE, "Read-only", "backup", "run", "--to", directory, *at)
            self.expect(MAY_PASS, "Read-only", "placement", "--data-dir", directory)
        for job in self.jobs(f"{cluster.BIN}/below-a-file"):
            self.expect(MISTAKE, "Not a directory", *job, *at)

    def test_a_link_to_a_volume_that_is_not_mounted(self) -> None:
        os.symlink(self.c.path("not-mounted/data"), self.c.path("link"))
        self.expect(MAY_PASS, "No such file", "placement", "--data-dir", self.c.path("link"))
        self.expect(MISTAKE, "not a directory", "placement", "--data-dir", cluster.BIN)

    def test_a_file_that_fails_and_one_that_is_missing(self) -> None:
        at = "--placement", self.c.placement_address, "--core-dumps"
        backup = self.jobs(self.c.path("unused"))[0]
        for code, path in (MAY_PASS, FAILING_FILE), (MISTAKE, self.c.path("missing")):
            self.expect(code, path, "router", "--config", path)
            self.expect(code, path, *backup, *at, "--key-file", path)
            os.mkdir(certs := self.c.certs(f"exit-{code}"), 0o700)
            os.symlink(path, f"{certs}/ca.crt")
            for service in ["router"], backup:
                self.expect(code, "ca.crt", *service, *at, "--no-insecure", "--certs-dir", certs)


if __name__ == "__main__":
    enter_namespace()
    unittest.main()
