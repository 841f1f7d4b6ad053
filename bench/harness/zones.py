"""Zones as network namespaces on one bridge. The calling program moves into a namespace of its own,
which has the bridge: the machine's network is not touched, and nothing outlives the processes."""

import os
import subprocess
import sys

from cluster import Process, wait_until

UNSHARE = ["unshare", "--user", "--map-root-user", "--net"]
INSIDE = "ZONES_INSIDE"
HUB = "10.77.0.254"  # where processes in no zone are


def ip(*commands, wrapper=()):
    subprocess.run([*wrapper, "ip", "-batch", "-"], input="\n".join(commands), text=True,
                   check=True)


def enter():
    """Starts this program anew in a namespace, and returns True there. False: none can be made."""
    if INSIDE in os.environ:
        ip("link set lo up", "link add hub address 02:00:00:00:00:fe type bridge",
           f"address add {HUB}/24 dev hub", "link set hub up")
        return True
    os.environ["PATH"] += ":/usr/sbin:/sbin"
    try:
        ip("link add hub type bridge", "link add one type veth peer name two", wrapper=UNSHARE)
    except (OSError, subprocess.CalledProcessError):
        return False
    os.environ[INSIDE] = "1"
    return os.execvp(UNSHARE[0], [*UNSHARE, sys.executable, *sys.argv])


class Zone:
    def __init__(self, number, directory):
        self.name, self.host = f"zone{number}", f"10.77.0.{number}"
        self.holder = Process(self.name, directory, ["--net", "sleep", "infinity"],
                              program="unshare").launch()
        pid = self.holder.child.pid
        wait_until(f"{self.name} has a namespace",
                   lambda: os.readlink(f"/proc/{pid}/ns/net") != os.readlink("/proc/self/ns/net"))
        self.wrapper = ["nsenter", f"--net=/proc/{pid}/ns/net"]
        ip(f"link add {self.name} type veth peer name eth0 netns {pid}",
           f"link set {self.name} master hub up")
        ip("link set lo up", f"address add {self.host}/24 dev eth0", "link set eth0 up",
           wrapper=self.wrapper)

    def cut(self):
        """Packets vanish in both directions; nobody is told."""
        ip(f"link set {self.name} nomaster")

    def heal(self):
        ip(f"link set {self.name} master hub")


def place(c, zone_of):
    """Puts the processes of a cluster that has not started into zones; others are at the bridge."""
    def moved(text):
        for process in c.processes():
            host = zone_of[process].host if process in zone_of else HUB
            text = text.replace(f"127.0.0.1:{process.port}", f"{host}:{process.port}")
        return text
    for process in c.processes():
        process.arguments = [moved(argument) for argument in process.arguments]
        process.arguments.append("--insecure-listen-anywhere")
    for process, zone in zone_of.items():
        process.wrapper = zone.wrapper
    c.placement_address, c.router_address = moved(c.placement_address), moved(c.router_address)
