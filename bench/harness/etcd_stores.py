"""Three servers of etcd's API on loopback, for programs that were written for etcd.

They are Flotilla's nodes. With ETCD_TEST_AGAINST=etcd they are members of a real etcd instead,
which tells a fault of a test from a fault of the gateway."""
import collections.abc
import contextlib
import dataclasses
import os
import pathlib
import shutil
import subprocess
import tempfile
from typing import Any

import cluster

SERVERS = 3


@dataclasses.dataclass
class Store:
    directory: pathlib.Path
    servers: list[cluster.Process]
    endpoints: list[str]  # HOST:PORT of each server, for gRPC
    json_endpoints: list[str]
    flotilla: cluster.Cluster | None

    def restart(self, index: int) -> None:
        """Starts a server that was killed, and waits until it serves."""
        self.servers[index].launch()
        self.wait_serving(index)

    def wait_serving(self, index: int) -> None:
        if self.flotilla:
            self.servers[index].wait_ready()
            return
        command = ["etcdctl", "--endpoints", self.endpoints[index], "get", "any"]
        cluster.wait_until("etcd serves", lambda: subprocess.run(
            command, capture_output=True, check=False).returncode == 0, poll_s=0.2)


def need_program(name: str, package: str) -> None:
    if not shutil.which(name):
        cluster.skip(f"{name} is not installed; it is in the package {package}")


def conda_program(directory: str, name: str) -> str | None:
    """A program that ./dev has put into that directory of its cache, or else one on the PATH."""
    cache = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    return shutil.which(name, path=f"{cache}/flotilla/{directory}/bin") or shutil.which(name)


def _addresses() -> list[str]:
    return [f"127.0.0.1:{cluster.free_port()}" for _ in range(SERVERS)]


@contextlib.contextmanager
def _flotilla(split_keys: list[str], **options: Any) -> collections.abc.Iterator[Store]:
    nodes = cluster.Cluster(nodes=SERVERS, split_keys=",".join(sorted(split_keys)), **options)
    store = Store(pathlib.Path(nodes.directory), nodes.nodes, _addresses(), _addresses(), nodes)
    for node, grpc, json in zip(store.servers, store.endpoints, store.json_endpoints):
        node.arguments += ["--etcd-listen", grpc, "--etcd-http-listen", json]
    with nodes:
        yield store


@contextlib.contextmanager
def _etcd() -> collections.abc.Iterator[Store]:
    need_program("etcd", "etcd-server")
    endpoints, peers = _addresses(), _addresses()
    members = ",".join(f"etcd{i}=http://{peer}" for i, peer in enumerate(peers))
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="flotilla-etcd-"))
        servers = [stack.enter_context(running(cluster.Process(f"etcd{i}", directory, [
            "--name", f"etcd{i}", "--data-dir", f"{directory}/etcd{i}",
            "--initial-cluster", members, "--listen-peer-urls", f"http://{peers[i]}",
            "--initial-advertise-peer-urls", f"http://{peers[i]}",
            "--listen-client-urls", f"http://{endpoints[i]}",
            "--advertise-client-urls", f"http://{endpoints[i]}"], program="etcd")))
            for i in range(SERVERS)]
        store = Store(pathlib.Path(directory), servers, endpoints, endpoints, None)
        for index in range(SERVERS):
            store.wait_serving(index)
        yield store


@contextlib.contextmanager
def running(process: cluster.Process) -> collections.abc.Iterator[cluster.Process]:
    """Launches a process and kills it on exit. An exception prints the end of its log."""
    try:
        yield process.launch()
    except Exception:
        print(process.tail(), flush=True)
        raise
    finally:
        if process.child is not None:
            process.kill()


def start(split_keys: list[str], secure: bool = False,
          **options: Any) -> contextlib.AbstractContextManager[Store]:
    """With `secure`, Flotilla's nodes require TLS. etcd's members never do. The other options are
    those of cluster.Cluster."""
    # The user's settings for these programs must not lead them to a server that is not ours.
    for name in list(os.environ):
        if (name.startswith(("ETCDCTL_", "PATRONI_", "PG", "WEED_"))
                or name.lower().endswith("_proxy")):
            del os.environ[name]
    against_etcd = os.environ.get("ETCD_TEST_AGAINST") == "etcd"
    return _etcd() if against_etcd else _flotilla(split_keys, secure=secure, **options)
