"""Machines that boot systemd in systemd-nspawn, on a bridge that leads nowhere else.

`run_isolated` gives a script namespaces of its own, so that no process, mount or interface outlives
it. Each machine's disk is an overlay of one root, which is left as it was."""

import contextlib
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from typing import NoReturn, TypeVar

PATIENCE_S = 180
NETWORK = "10.74.0"
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
REBOOTED = 133  # the exit code of systemd-nspawn
TOP = pathlib.Path(os.environ.get("MACHINES_TOP", ""))
Word = str | os.PathLike[str]
Value = TypeVar("Value")


def attempt(*words: Word) -> subprocess.CompletedProcess[str]:
    return subprocess.run(words, stdin=subprocess.DEVNULL, text=True, capture_output=True,
                          check=False, timeout=2 * PATIENCE_S)


def run(*words: Word) -> str:
    done = attempt(*words)
    assert done.returncode == 0, f"{words} ended with {done.returncode}: {done.stdout}{done.stderr}"
    return done.stdout


def wait_until(what: str, condition: Callable[[], Value]) -> Value:
    deadline = time.monotonic() + PATIENCE_S
    while not (value := condition()):
        assert time.monotonic() < deadline, f"not within {PATIENCE_S} s: {what}"
        time.sleep(0.5)
    return value


def own_cgroups() -> list[pathlib.Path]:
    """Ours in the hierarchies that systemd keeps its units in: of version 2, version 1, or both."""
    top = pathlib.Path("/sys/fs/cgroup")
    mounts = {"": [top, top / "unified"], "name=systemd": [top / "systemd"]}
    listed = pathlib.Path("/proc/self/cgroup").read_text()
    lines = (line.split(":", 2) for line in listed.splitlines())
    return [mount / path[1:] for _, hierarchy, path in lines for mount in mounts.get(hierarchy, [])
            if (mount / "cgroup.procs").exists()]


class Machine:
    """Its name is its address. TOP/NAME/enter runs a command in it, as root."""

    def __init__(self, number: int, base: pathlib.Path) -> None:
        self.name = f"{NETWORK}.{number}"
        self.label = f"host{number}"
        self.folder = TOP / self.name
        self.root = self.folder / "root"
        self.nspawn: subprocess.Popen[bytes] | None = None
        for folder in "root", "upper", "work":
            (self.folder / folder).mkdir(parents=True)
        run("mount", "-t", "overlay", "-o",
            f"lowerdir={base},upperdir={self.folder}/upper,workdir={self.folder}/work",
            "none", self.root)
        run("sh", "-ec", f"""ip netns add {self.label}
            ip link add {self.label} type veth peer name eth0 netns {self.label}
            ip link set {self.label} master switch up
            ip -netns {self.label} address add {self.name}/24 dev eth0
            ip -netns {self.label} link set eth0 up
            ip -netns {self.label} link set lo up""")

    def power_on(self) -> None:
        """Returns when systemd answers. Machines that shared a cgroup would mix their units."""
        cgroups = [parent / TOP.name / self.label for parent in own_cgroups()]
        for cgroup in cgroups:
            remove_cgroup(cgroup)
            cgroup.mkdir(parents=True)

        def enter_cgroups() -> None:
            for cgroup in cgroups:
                (cgroup / "cgroup.procs").write_text("0")
        with open(self.folder / "console.log", "ab") as console:
            self.nspawn = subprocess.Popen(
                ["systemd-nspawn", "--quiet", "--boot", f"--directory={self.root}",
                 f"--machine={self.label}", f"--network-namespace-path=/run/netns/{self.label}",
                 "--register=no", "--keep-unit", "--link-journal=no", "--resolv-conf=off",
                 "--console=read-only", "systemd.mask=timers.target"],
                stdin=subprocess.DEVNULL, stdout=console, stderr=console, preexec_fn=enter_cgroups)
        init = wait_until(f"{self.name} runs systemd", self.find_init)
        enter = self.folder / "enter"
        enter.write_text(f'#!/bin/sh\nexec nsenter --target {init} --all env -i --chdir=/root '
                         f'HOME=/root PATH={PATH} "$@"\n')
        enter.chmod(0o755)
        wait_until(f"{self.name} answers", self.state)

    def find_init(self) -> str | None:
        assert self.nspawn and self.nspawn.poll() is None, (
            f"systemd-nspawn cannot boot here:\n{(self.folder / 'console.log').read_text()}")
        pid = self.nspawn.pid
        for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
            with contextlib.suppress(OSError):
                if pathlib.Path(f"/proc/{child}/comm").read_text() == "systemd\n":
                    return child
        return None

    def state(self) -> str:
        """Such as "starting" or "running"; empty if systemd does not answer."""
        done = attempt(self.folder / "enter", "systemctl", "show", "-P", "SystemState")
        return done.stdout.strip()

    def wait_booted(self) -> None:
        wait_until(f"{self.name} finishes booting", lambda: self.state() in ("running", "degraded"))

    def shut_down(self, how: str) -> int:
        """By "poweroff" or "reboot". Either leaves it off. Returns systemd-nspawn's exit code."""
        assert self.nspawn
        attempt(self.folder / "enter", "systemctl", how)  # the shutdown may kill the command
        code = self.nspawn.wait(PATIENCE_S)
        self.nspawn = None
        return code

    def sh(self, script: str) -> str:
        return run(self.folder / "enter", "bash", "-ec", script)

    def show(self, unit: str, name: str) -> str:
        return self.sh(f"systemctl show -P {name} {unit}").strip()

    def journal(self, *options: str) -> str:
        """It can be read while the machine is off, too."""
        if self.nspawn:
            self.sh("journalctl --sync")
        return run("chroot", self.root, "journalctl", "--directory=/var/log/journal", "--quiet",
                   "--no-pager", *options)


def remove_cgroup(cgroup: pathlib.Path) -> None:
    for folder, _, _ in os.walk(cgroup, topdown=False):
        os.rmdir(folder)


def run_isolated() -> NoReturn:
    """Runs this script again, in namespaces and with TOP set, and exits as it does."""
    if os.geteuid() != 0:
        sys.exit("booting containers needs root; run this with sudo")
    prepare = f"""mount -t tmpfs none /run
        ip link set lo up
        ip link add switch address 02:74:00:00:00:01 type bridge
        ip address add {NETWORK}.100/24 dev switch
        ip link set switch up
        exec "$@" """
    with tempfile.TemporaryDirectory(prefix="flotilla-machines-", dir="/var/tmp") as top:
        try:
            code = subprocess.call(
                ["setpriv", "--pdeathsig", "KILL", "unshare", "--net", "--mount", "--pid",
                 "--kill-child", "--mount-proc", "sh", "-ec", prepare, "-", sys.executable, "-B",
                 *sys.argv], env={"MACHINES_TOP": top, "PATH": PATH, "LC_ALL": "C.UTF-8"})
        finally:
            for parent in own_cgroups():
                remove_cgroup(parent / os.path.basename(top))
    sys.exit(code)
