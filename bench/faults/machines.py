"""Machines made of namespaces, each with a link and a disk that can fail by halves.

The script's own namespace is the switch between the links. Placement and the steady load run there.
Every fault is a context, and fails the measurement if it touched nothing."""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
from collections.abc import Iterator

from fleet import Failed

SWITCH = "10.55.0.1"
MIB = 1 << 20
ISOLATED = "BENCH_FAULTS_ISOLATED"


def run(*words: object) -> str:
    command = [str(word) for word in words]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise Failed(f"`{' '.join(command)}` ended with {done.returncode}: {done.stderr.strip()}")
    return done.stdout


def namespaces() -> str:
    return " ".join(os.readlink(f"/proc/self/ns/{kind}") for kind in ("net", "mnt"))


def isolate() -> None:
    """Starts the script again in new network and mount namespaces, which end with it."""
    outer = os.environ.get(ISOLATED, "").split()
    if len(outer) != 2 or set(outer) & set(namespaces().split()):
        unshare = ["unshare", "--net", "--mount", *(["--map-root-user"] if os.geteuid() else [])]
        try:
            run(*unshare, "true")
        except Failed as error:
            raise Failed(f"{error}; run as root, or allow user namespaces") from error
        # No proxy can be reached from there.
        kept = {name: text for name, text in os.environ.items()
                if not name.lower().endswith("_proxy")}
        os.execvpe("unshare", [*unshare, sys.executable, *sys.argv],
                   {**kept, ISOLATED: namespaces()})
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    run("mount", "-t", "tmpfs", "none", "/run")  # `ip netns` keeps its names there
    run("ip", "link", "set", "lo", "up")
    run("ip", "address", "add", SWITCH, "dev", "lo")
    pathlib.Path("/proc/sys/net/ipv4/ip_forward").write_text("1")


class Machine(contextlib.ExitStack):
    """As a context. `wrapper` has the words that start a program on the machine."""

    def __init__(self, number: int, directory: str) -> None:
        super().__init__()
        self.name = f"machine{number}"  # also of both ends of its link
        self.address, self._gateway = f"10.55.{number}.2", f"10.55.{number}.1"
        self.disk = pathlib.Path(directory, self.name)
        self._enter = ["nsenter", f"--net=/run/netns/{self.name}"]
        self._ends: list[list[str]] = [[], self._enter]  # the words that run a command there
        self.wrapper = list(self._enter)
        self._delay, self._delayed = (self.disk.with_suffix(end) for end in (".delay", ".delayed"))

    def connect(self) -> None:
        self.disk.mkdir(mode=0o700)
        run("ip", "netns", "add", self.name)
        self.callback(run, "ip", "netns", "delete", self.name)
        run("ip", "link", "add", "name", self.name, "type", "veth",
            "peer", "name", self.name, "netns", self.name)
        self.callback(run, "ip", "link", "delete", "dev", self.name)
        for end, address in zip(self._ends, (self._gateway, self.address)):
            run(*end, "ip", "address", "add", f"{address}/24", "dev", self.name)
            run(*end, "ip", "link", "set", "dev", self.name, "up")
        run(*self._enter, "ip", "link", "set", "lo", "up")
        run(*self._enter, "ip", "route", "add", "default", "via", self._gateway)

    def _at_both_ends(self, *words: object) -> None:
        for end in self._ends:
            run(*end, *words)

    def limit_link(self, mbit_per_s: int) -> None:
        self._at_both_ends("tc", "qdisc", "add", "dev", self.name, "root", "tbf",
                           "rate", f"{mbit_per_s}mbit", "burst", "128k", "latency", "10ms")

    @contextlib.contextmanager
    def losing_packets(self, percent: int) -> Iterator[None]:
        """Packets are dropped as they arrive, because a sender would notice its own drops."""
        self._at_both_ends("nft", f"""table ip {self.name} {{
            counter lost {{ }}
            chain arrivals {{
                type filter hook prerouting priority 0
                iifname {self.name} numgen random mod 100 < {percent} counter name lost drop
            }}
        }}""")
        try:
            yield
            listed = json.loads(run("nft", "--json", "list", "counter", "ip", self.name, "lost"))
            if listed["nftables"][-1]["counter"]["packets"] == 0:
                raise Failed(f"{self.name} lost no packet")
        finally:
            self._at_both_ends("nft", "delete", "table", "ip", self.name)

    def use_small_disk(self, size_mib: int) -> None:
        """The disk lies in memory."""
        run("mount", "-t", "tmpfs", "-o", f"size={size_mib}m,mode=700", "none", self.disk)
        self.callback(run, "umount", self.disk)

    @contextlib.contextmanager
    def filled(self, free_mib: int) -> Iterator[None]:
        """Another file takes the rest of a small disk."""
        ballast = self.disk / "ballast"
        run("fallocate", "--length", shutil.disk_usage(self.disk).free - free_mib * MIB, ballast)
        yield
        ballast.unlink()

    def use_slowable_disk(self) -> None:
        """Affects the programs that are started afterwards."""
        program = self.disk.with_name("delay_syncs")
        if not program.exists():
            run("cc", "-O2", "-pthread", "-o", program,
                pathlib.Path(__file__).with_name("delay_syncs.c"))
        self._delay.touch()
        self._delayed.touch()
        self.wrapper += [str(program), str(self._delay), str(self._delayed)]

    @contextlib.contextmanager
    def syncing_slowly(self, delay_ms: int) -> Iterator[None]:
        os.truncate(self._delay, delay_ms)
        yield
        os.truncate(self._delay, 0)
        if self._delayed.stat().st_size == 0:
            raise Failed(f"no sync of {self.name} was delayed")
