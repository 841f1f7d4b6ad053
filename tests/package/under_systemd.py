#!/usr/bin/python3 -B
"""Follows the manual's steps on machines that run systemd, and reboots them. It needs root.

    under_systemd.py PROGRAM ROOT [TEST...]

PROGRAM is the archive, or any build's cmd/flotilla, which is then given its shared libraries.
ROOT is a Debian with systemd and dbus, and is left as it was."""

import json
import os
import pathlib
import re
import shutil
import sys
import unittest
from typing import Any

import machines
from machines import PATIENCE_S, TOP, Machine, attempt, run, wait_until

DEBIAN = pathlib.Path(__file__).resolve().parents[2] / "debian"
UNPACKED = TOP / "unpacked"
BACKUP = "/var/backups/flotilla"
VOLUME = "/mnt/backups"
ONLY_AT_A_STOP = "interval: 1h\n"  # so a backup has the last write only if its stop has worked
OF_THE_SYSTEM = re.compile(r"ld-linux.*|lib(c|m|dl|rt|pthread|resolv)\.so\.\d")
STAND_INS = {
    "ssh": f'[ "$1" != -t ] || shift; host=$1; shift; exec "{TOP}/$host/enter" sh -c "$*"',
    "scp": f'exec cp "$1" "$2" "{TOP}/${{3%:}}/root/root"',
}


def write_script(path: pathlib.Path, text: str) -> None:
    path.write_text(f"#!/bin/sh\n{text}\n")
    path.chmod(0o755)


def append(path: pathlib.Path, text: str) -> None:
    path.write_text(path.read_text() + text)


def unpack(program: pathlib.Path) -> None:
    """Fills UNPACKED with bin/flotilla and lib/."""
    (UNPACKED / "bin").mkdir(parents=True)
    if program.name.endswith(".tar.gz"):
        run("tar", "-xzf", program, "--strip-components=1", "-C", UNPACKED)
        return
    (UNPACKED / "lib").mkdir()
    for name, path in re.findall(r"(\S+) => (/.*) \(", run("ldd", program)):
        if not OF_THE_SYSTEM.fullmatch(name):
            shutil.copyfile(path, UNPACKED / "lib" / name)
    run("strip", "--strip-debug", "-o", UNPACKED / "bin/flotilla", program)
    run("patchelf", "--force-rpath", "--set-rpath", "$ORIGIN/../lib", UNPACKED / "bin/flotilla")


def prepare_operator() -> None:
    (TOP / "bin").mkdir()
    (TOP / "bin/flotilla").symlink_to(UNPACKED / "bin/flotilla")
    for name, script in STAND_INS.items():
        write_script(TOP / "bin" / name, script)
    os.environ["PATH"] = f"{TOP}/bin:{machines.PATH}"


def commands_of_steps(printed: str) -> list[list[str]]:
    return [re.findall(r"(?m)^    (.*)", step) for step in re.split(r"(?m)^\d\. ", printed)[1:]]


def newest_in_backup(directory: pathlib.Path) -> int:
    listed = json.loads(run("flotilla", "backup", "list", "--json", "--from", directory))
    return max(int(window["last_version"]) for window in listed["windows"])


class Machines(unittest.TestCase):
    def setUp(self) -> None:
        self.hosts: list[Machine] = []
        self.addCleanup(self.power_off_all)

    def power_off_all(self) -> None:
        """The output is shown only after a failure."""
        for host in self.hosts:
            print(f"---- {host.name}\n{host.journal('--lines=60', '--unit=flotilla-*')}")
            if host.nspawn:
                host.shut_down("poweroff")

    def boot(self, number: int, as_package: bool) -> Machine:
        """Its program is installed as the archive's is, or in the package's places."""
        host = Machine(number, BASE)
        self.hosts.append(host)
        (host.root / "opt/flotilla").mkdir()
        run("mount", "--bind", "-o", "ro", UNPACKED, host.root / "opt/flotilla")
        link = host.root / ("usr/bin" if as_package else "usr/local/bin") / "flotilla"
        link.symlink_to("/opt/flotilla/bin/flotilla")
        write_script(host.root / "usr/local/bin/sudo", 'exec "$@"')
        if as_package:
            for unit in DEBIAN.glob("*@.service"):
                shutil.copy(unit, host.root / "usr/lib/systemd/system")
        host.power_on()
        host.wait_booted()
        return host

    def check_hangups(self, host: Machine, units: list[str]) -> None:
        """Each unit takes SIGHUP, says so, and is still the same process."""
        for unit in units:
            with self.subTest("SIGHUP", unit=unit):
                pid = host.show(unit, "MainPID")
                host.sh(f"systemctl kill --signal=HUP {unit}")
                wait_until(f"{unit} takes SIGHUP",
                           lambda: "sighup" in host.journal(f"_SYSTEMD_UNIT={unit}.service").lower()
                           or host.show(unit, "MainPID") != pid)
                self.assertEqual(host.show(unit, "MainPID"), pid)
        host.sh(f"systemctl start {' '.join(units)}")  # so that the other checks can go on

    def check_order_of_stops(self, host: Machine, *stages: list[str]) -> None:
        """At its last shutdown, no unit began to stop before those of earlier stages had ended."""
        entries = map(json.loads, host.journal("--output=json", "_PID=1").splitlines())
        began, ended = {}, {}
        for place, entry in enumerate(entries):
            if entry.get("JOB_TYPE") == "stop":
                times = ended if "JOB_RESULT" in entry else began
                times[entry["UNIT"].removesuffix(".service")] = place
        for earlier, later in zip(stages, stages[1:]):
            with self.subTest("the order of stops", earlier=earlier, later=later):
                self.assertLess(max(ended[unit] for unit in earlier),
                                min(began[unit] for unit in later))

    def check_priorities(self, host: Machine, unit: str, warning: str) -> None:
        def lines(priorities: str) -> str:
            return host.journal("--output=cat", f"--priority={priorities}",
                                f"_SYSTEMD_UNIT={unit}.service")
        with self.subTest("priorities", unit=unit):
            wait_until(f"{unit} says {warning}", lambda: re.search(warning, lines("debug")))
            self.assertRegex(lines("warning"), warning)
            self.assertNotRegex(lines("warning"), r"Z info |beginning a new backup")
            self.assertNotRegex(lines("info..info"), r"Z (warn|error) ")
            self.assertNotRegex(lines("debug"), r"(?m)^<\d>")

    def test_the_three_steps_of_setup_and_a_reboot(self) -> None:
        first, second, third = hosts = [self.boot(number, number == 2) for number in (1, 2, 3)]
        units = [f"flotilla-{kind}@main" for kind in ("backup", "node", "placement")]
        printed = run("flotilla", "setup", TOP / "prod", *(host.name for host in hosts),
                      "--backup", BACKUP)
        append(TOP / f"prod/host-{first.name}/backup-main.yaml", ONLY_AT_A_STOP)
        copies, starts, (check,) = commands_of_steps(printed)
        for command in copies + starts:
            run("sh", "-c", command)
        self.assertRegex(run("sh", "-c", f"{check} {PATIENCE_S}"), r"(?m)^healthy$")
        self.check_hangups(first, units)
        self.check_hangups(second, units[1:])
        run("sh", "-c", f"{check} {PATIENCE_S}")

        # Without the third host, the backup needs the servers beside it for a majority.
        third.shut_down("poweroff")
        client = f". {TOP}/prod/operator/env; flotilla"
        written = wait_until("two hosts take a write",
                             lambda: (done := attempt("sh", "-c", f"{client} put last 1 --json"))
                             .returncode == 0 and done.stdout)
        self.assertEqual(first.shut_down("reboot"), machines.REBOOTED)
        second.shut_down("poweroff")
        self.check_order_of_stops(first, *([unit] for unit in units))
        with self.subTest("the backup has the last write"):
            self.assertGreaterEqual(newest_in_backup(first.root / BACKUP[1:]),
                                    int(json.loads(written)["version"]))

        first.power_on()
        with self.subTest("a boot without a majority"):
            first.wait_booted()
            self.assertEqual(first.state(), "running")
            self.assertIn("waiting for placement", first.show(units[1], "StatusText"))
        self.check_priorities(first, units[1], "Z warn placement_waiting")
        self.check_priorities(first, units[0], "flotilla backup run: .*placement")

        second.power_on()
        third.power_on()
        run("sh", "-c", f"{check} {PATIENCE_S}")
        self.assertEqual(run("sh", "-c", f"{client} get last").strip(), "1")
        self.assertEqual(first.show(units[1], "StatusText"), "")

    def give_volume(self, host: Machine) -> None:
        """VOLUME is a share of /srv/export, which mounts only while the file /srv/up exists. Anyone
        may write to the bare mount point, so only the unit keeps a backup out of it."""
        for disk in "disk1", "disk2":
            (host.root / "srv" / disk).mkdir()
            run("mount", "-t", "tmpfs", "-o", "mode=755", "none", host.root / "srv" / disk)
        write_script(host.root / "usr/sbin/mount.share",
                     '[ -e /srv/up ] && exec mount --bind /srv/export/ "$2"; exit 32')
        append(host.root / "etc/fstab", f"files:/export {VOLUME} share _netdev 0 0\n")
        host.sh(f"mkdir -m 777 {VOLUME}; ln -s disk1 /srv/export; touch /srv/up")
        host.shut_down("poweroff")  # it sees the disks only after a boot
        host.power_on()
        host.wait_booted()

    def test_a_backup_follows_its_volume(self) -> None:
        first, *_ = hosts = [self.boot(number, False) for number in (5, 6, 7)]
        unit, place = "flotilla-backup@main", f"{VOLUME}/prod"
        self.give_volume(first)
        printed = run("flotilla", "setup", TOP / "mounted", *(host.name for host in hosts),
                      "--backup", place)
        append(TOP / f"mounted/host-{first.name}/backup-main.yaml", "interval: 1s\n")
        copies, starts, (check,) = commands_of_steps(printed)
        for command in *copies, *starts, f"{check} {PATIENCE_S}":
            run("sh", "-c", command)

        def ask(words: str) -> Any:
            command = f". {TOP}/mounted/operator/env; flotilla {words} --json"
            return json.loads(wait_until(words, lambda: (
                done := attempt("sh", "-c", command)).returncode == 0 and done.stdout))

        def expect_a_write_on(disk: str) -> None:
            version = int(ask("put mark 1")["version"])
            wait_until(f"a write reaches {disk}",
                       lambda: newest_in_backup(first.root / "srv" / disk / "prod") >= version)

        def await_restart() -> None:
            before = first.show(unit, "NRestarts")
            wait_until("it is restarted", lambda: first.show(unit, "NRestarts") != before)

        def expect_bare_mount_point() -> None:
            self.assertEqual(first.sh(f"ls -A {VOLUME}"), "")

        expect_a_write_on("disk1")
        pid = first.show(unit, "MainPID")
        first.sh(f"until umount {VOLUME}; do sleep 0.1; done")
        wait_until("it misses its volume", lambda: place in first.journal(
            "--priority=warning", f"_SYSTEMD_UNIT={unit}.service"))
        wait_until("the status says that the backup is old",
                   lambda: ask("admin status")["backup_age_ms"] > 5000)
        self.assertIn(f"mount {VOLUME}", attempt("sh", "-c", starts[0]).stderr)
        expect_bare_mount_point()
        first.sh(f"cp -a /srv/disk1/. /srv/disk2/; ln -sfn disk2 /srv/export; mount {VOLUME}")
        expect_a_write_on("disk2")
        self.assertEqual(first.show(unit, "MainPID"), pid)

        first.sh("mount -o remount,ro /srv/disk2")
        await_restart()
        await_restart()  # so a start has failed too
        first.sh("mount -o remount,rw /srv/disk2")
        expect_a_write_on("disk2")

        first.sh("rm /srv/up")
        first.shut_down("poweroff")
        first.power_on()
        first.wait_booted()
        await_restart()
        expect_bare_mount_point()
        said = first.journal("--boot", f"--unit={unit}")
        self.assertIn(f"{VOLUME} is not mounted", said)
        self.assertNotIn("flotilla backup run", said)
        first.sh(f"touch /srv/up; mount {VOLUME}")
        expect_a_write_on("disk2")

    def test_the_packages_units_on_one_machine_and_a_reboot(self) -> None:
        """The steps of debian/README.md give the nodes other names than the backup's."""
        host = self.boot(4, as_package=True)
        shutil.copytree(DEBIAN / "etc", host.root / "etc/flotilla")
        (host.root / "etc/flotilla/certs").mkdir()
        shutil.copy(DEBIAN / "flotilla.sysusers", host.root / "usr/lib/sysusers.d/flotilla.conf")
        append(host.root / "etc/flotilla/backup-1.yaml", ONLY_AT_A_STOP)
        host.sh("systemd-sysusers")
        for heading in "A cluster on one machine", "A continuous backup":
            section = (DEBIAN / "README.md").read_text().split(f"\n## {heading}\n")[1]
            host.sh(section.split("```sh\n")[1].split("```")[0])
        backup, placement = "flotilla-backup@1", "flotilla-placement@1"
        nodes = [f"flotilla-node@{number}" for number in (1, 2, 3)]
        router = "flotilla-router@1"
        client = "FLOTILLA_CERTS_DIR=/root/flotilla/root flotilla"
        wait_until("the first copy", lambda: "restorable" in host.journal(f"--unit={backup}"))
        self.check_hangups(host, [backup, router, nodes[1], placement])

        written = json.loads(host.sh(f"{client} put last 1 --json --timeout-ms {PATIENCE_S}000"))
        self.assertEqual(host.shut_down("reboot"), machines.REBOOTED)
        self.check_order_of_stops(host, [backup, router], nodes, [placement])
        with self.subTest("the backup has the last write"):
            self.assertGreaterEqual(newest_in_backup(host.root / "var/lib/flotilla/backup-1"),
                                    int(written["version"]))

        host.power_on()
        host.wait_booted()
        self.assertEqual(host.state(), "running")
        self.assertEqual(host.sh(f"{client} get last --timeout-ms {PATIENCE_S}000").strip(), "1")


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    if "MACHINES_TOP" not in os.environ:
        machines.run_isolated()
    PROGRAM, BASE = (pathlib.Path(word).resolve(strict=True) for word in sys.argv[1:3])
    os.umask(0o022)
    unpack(PROGRAM)
    prepare_operator()
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]], verbosity=2, buffer=True)
