"""A cluster whose command lines every release understands."""

import os
import re

from cluster import Cluster, run

# In front of a command: it gets no security option, not even from the environment.
NO_OPTIONS = ["env", "-u", "FLOTILLA_INSECURE", "-u", "FLOTILLA_CERTS_DIR"]


def has(*command):
    """The program has this command, or this option of it."""
    *words, last = command
    return last in "".join(run([*words, "--help"])[1:]).split()


def lines_of(text):
    return [line.strip() for line in re.split(r"[;\n]", text) if line.strip()]


def address_for(servers, command):
    """The option that leads a command to the cluster, if it needs one."""
    if command[0] == "backup" and command[1] != "run":
        return []
    if command[0] in ("admin", "top", "backup", "restore", "feed"):
        return ["--placement", servers.placement_address]
    return ["--router", servers.router_address]


def must(servers, *arguments):
    """Runs a command against placement or the router, and returns its output."""
    code, out, err = run([*arguments, *address_for(servers, arguments)], 120)
    assert code == 0, f"{arguments} exited with {code}: {err}"
    return out


class Servers(Cluster):
    """One member of placement, nodes and a router. Its schedulers are paused, if it has any."""

    def __init__(self, **options):
        super().__init__(**{"secure": False, "issuers": 8, "ranges": 2, **options})
        if not has("placement", "--paused"):
            at = self.placement.arguments.index("--paused")
            del self.placement.arguments[at:at + 2]

    def drop_security_options(self):
        for process in self.processes():
            process.wrapper = NO_OPTIONS

    def crash(self):
        for process in self.processes():
            process.kill()

    def data_directories(self):
        names = (process.name for process in self.processes())
        return [name for name in names if os.path.isdir(self.path(name))]

    def must(self, *arguments):
        return must(self, *arguments)
