"""The two systems of the comparison, as clusters of real processes with one face.

Each has three members that hold the data, on disk, with fsync on, under a directory of its own that is
removed at the end. Only processes that were started here are ended, by their handles.
"""

import argparse
import contextlib
import json
import os
import shutil
import socket
import ssl
import tempfile
import urllib.request

import cluster
import fleet
import slow_syncs
from cluster import Cluster, Process, free_port, wait_until
from rows import SLOW

MEMBERS = 3
TLS_SUFFIX = "+tls"  # of a system's name, in pieces and figures that were made with TLS


class Etcd:
    """Debian's etcd with its own defaults, but for the quota of its data, which a long run reaches."""

    name = role = "etcd"  # loads and setups name a system by its role
    disk = ""
    program = "/usr/bin/etcd"
    quota_bytes = 8 << 30
    tls = False
    scheme = "http"
    context = None  # of TLS, for asking its status

    def __init__(self, directory, cuts=""):
        del cuts  # it is one group
        os.makedirs(directory)
        self.directory = directory
        self.ports = [(free_port(), free_port()) for _ in range(MEMBERS)]
        peers = ",".join(f"m{i + 1}={self.scheme}://127.0.0.1:{peer}" for i, (_, peer) in enumerate(self.ports))
        self.members = [self._member(i, peers) for i in range(MEMBERS)]

    def _member(self, index, peers):
        client, peer = (f"{self.scheme}://127.0.0.1:{port}" for port in self.ports[index])
        name = f"m{index + 1}"
        return Process(f"etcd-{name}", self.directory, [
            "--name", name, "--data-dir", os.path.join(self.directory, name),
            "--listen-client-urls", client, "--advertise-client-urls", client,
            "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
            "--initial-cluster", peers, "--initial-cluster-state", "new",
            "--logger", "zap", "--log-level", "error",
            "--quota-backend-bytes", self.quota_bytes], program=self.program)

    def start(self):
        for member in self.members:
            member.launch()
        self.wait_serving()
        return self

    def wait_serving(self, timeout_s=60.0):
        wait_until("etcd has a leader", self._leader_index_or_none, timeout_s, poll_s=0.05)

    def _status(self, index):
        """None while the member does not answer."""
        request = urllib.request.Request(
            f"{self.scheme}://127.0.0.1:{self.ports[index][0]}/v3/maintenance/status", data=b"{}")
        try:
            with urllib.request.urlopen(request, timeout=1.0, context=self.context) as answer:
                return json.load(answer)
        except (OSError, ValueError):
            return None

    def _leader_index_or_none(self):
        """Every member that runs must know the leader."""
        leaders = set()
        own = {}
        for index, member in enumerate(self.members):
            if not member.running():
                continue
            status = self._status(index)
            if not status or status.get("leader", "0") == "0":
                return None
            own[status["header"]["member_id"]] = index
            leaders.add(status["leader"])
        if len(leaders) != 1:
            return None
        leader = own.get(leaders.pop())
        return None if leader is None else (leader,)

    def leader(self):
        return self.members[wait_until("etcd has a leader", self._leader_index_or_none)[0]]

    def options(self):
        """Of the load generator. The leader comes first, for loads that all go to it."""
        leader = self.members.index(self.leader())
        order = [leader] + [i for i in range(MEMBERS) if i != leader]
        endpoints = ",".join(f"127.0.0.1:{self.ports[i][0]}" for i in order)
        return ["--target", "etcd", "--endpoints", endpoints]

    def client_ports(self):
        return [client for client, _ in self.ports]

    def processes(self):
        """By role, for accounts."""
        return {member.name: member for member in self.members}

    def kill_all(self):
        for member in self.members:
            member.kill()

    def relaunch(self):
        for member in self.members:
            member.launch()

    def stop_all(self):
        for member in self.members:
            member.stop(60.0)

    def tails(self):
        return "\n".join(member.tail() for member in self.members)

    def close(self):
        for member in self.members:
            if member.child is not None:
                member.kill()
        shutil.rmtree(self.directory, ignore_errors=True)


class Flotilla:
    """Placement, three nodes and a router, with their defaults."""

    name = role = "flotilla"
    disk = ""
    program = None  # by default that of the load generator
    tls = False

    def __init__(self, directory, cuts="", node_options=(), gathers=False, program=None, spreads=False,
                 paused="all"):
        """With `gathers` the schedulers run, but for the one that would merge the ranges. Otherwise
        those of `paused` do not. With `spreads` each node leads as many ranges."""
        os.makedirs(directory)
        self.directory = directory
        self.cluster = Cluster(nodes=MEMBERS, split_keys=cuts, directory=directory, node_options=node_options,
                               secure=self.tls, placement_options=["--paused", "merge" if gathers else paused])
        self.members = self.cluster.nodes
        self.gathers, self.spreads = gathers, spreads
        self.program = type(self).program or program or cluster.BIN
        for process in self.cluster.processes():
            process.program = self.program

    def start(self):
        self.cluster.start()
        if self.spreads:
            fleet.arrange(self.cluster)
        return self

    def wait_serving(self, timeout_s=60.0):
        self.cluster.wait_led(timeout_s)

    def leading_nodes(self):
        return len({r["leader_node"] for r in self.cluster.wait_led()["ranges"]})

    def leader(self, key="kv/"):
        _, index = self.cluster.leader_of(key)
        return self.cluster.nodes[index]

    def options(self):
        """Of the load generator. The leader comes first, for loads that all go to it."""
        leader = self.leader()
        order = [leader] + [node for node in self.members if node is not leader]
        return ["--router", ",".join(f"127.0.0.1:{node.port}" for node in order)]

    def client_ports(self):
        return [node.port for node in self.members]

    def processes(self):
        return {process.name: process for process in self.cluster.processes()}

    def kill_all(self):
        for process in self.cluster.processes():
            process.kill()

    def relaunch(self):
        for process in self.cluster.processes():
            process.launch()

    def stop_all(self):
        for process in [self.cluster.router, *self.cluster.nodes, self.cluster.placement]:
            process.stop(60.0)

    def tails(self):
        return "\n".join(process.tail() for process in self.cluster.processes())

    def close(self):
        self.cluster.close()


class Baseline(Flotilla):
    """What Flotilla is compared with in a row without a peer: itself, set up in another way."""

    name = role = "baseline"


def previous(binary):
    """The class of the last release, which gets the same loads and setups as this one."""
    return type("Previous", (Flotilla,), {"name": "previous", "program": binary})


class FlotillaWithSlowSyncs(Flotilla):
    disk = SLOW

    def start(self):
        wrapper = slow_syncs.wrapper(self.directory)
        for process in self.cluster.processes():
            process.wrapper = wrapper
        return super().start()


class EtcdWithTls(Etcd):
    """Mutual TLS for clients and peers, with certificates of the same kind as Flotilla's. Its users and
    roles stay off, which is in its favour."""

    tls = True
    scheme = "https"

    def __init__(self, directory, cuts=""):
        super().__init__(directory, cuts)
        server, self.client = os.path.join(directory, "server"), os.path.join(directory, "client")
        for command in (["create-ca"], ["create-node", "node:etcd", "--certs-dir", server],
                        ["create-client", "root", "--certs-dir", self.client]):
            code, _, error = cluster.run(["cert", *command, "--ca-dir", os.path.join(directory, "ca")])
            assert code == 0, error
        for member in self.members:
            for side in ("--", "--peer-"):
                member.arguments += [f"{side}cert-file={server}/tls.crt", f"{side}key-file={server}/tls.key",
                                     f"{side}trusted-ca-file={server}/ca.crt", f"{side}client-cert-auth"]
        self.context = ssl.create_default_context(cafile=f"{self.client}/ca.crt")
        self.context.load_cert_chain(f"{self.client}/tls.crt", f"{self.client}/tls.key")

    def options(self):
        return [*super().options(), "--certs-dir", self.client]


class FlotillaWithTls(Flotilla):
    """Mutual TLS on every port; the load is the user root's."""

    tls = True

    def start(self):
        for process in self.cluster.processes():
            process.arguments.append("--core-dumps")  # else only root may read /proc/PID/io
        return super().start()


WITH_TLS = (EtcdWithTls, FlotillaWithTls)


@contextlib.contextmanager
def started(kind, parent=None, *arguments):
    """A new system in a temporary directory below `parent`. It leaves no process and no data."""
    with tempfile.TemporaryDirectory(prefix=f"{kind.name}-", dir=parent) as directory:
        with contextlib.closing(kind(os.path.join(directory, "data"), *arguments)) as system:
            yield system.start()


def cuts(workload, ranges, **sizes):
    """Where `flotilla bench split-keys` would cut the key space for a workload."""
    options = [part for name, value in sizes.items() for part in (f"--{name}", value)]
    code, out, error = cluster.run(
        ["bench", "split-keys", "--workload", workload, "--ranges", ranges, *options])
    if code != 0:
        raise RuntimeError(error)
    return out.strip()


def accepts(port):
    """Somebody listens there."""
    with contextlib.closing(socket.socket()) as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def on_disk(directory):
    """False when the directory lies in memory, where fsync costs nothing."""
    directory, best, kind = os.path.realpath(directory), "", ""
    with open("/proc/self/mounts", encoding="utf-8") as mounts:
        for line in mounts:
            _, point, fs = line.split()[:3]
            inside = directory == point or directory.startswith(point.rstrip("/") + "/")
            if inside and len(point) >= len(best):
                best, kind = point, fs
    return kind not in ("tmpfs", "ramfs")


def disk_directory(text):
    """The type of an option that says where the data lies."""
    if not on_disk(text):
        raise argparse.ArgumentTypeError(f"{text} lies in memory, where fsync costs nothing; choose a disk")
    os.makedirs(text, exist_ok=True)
    return os.path.abspath(text)
