"""Flotilla and etcd with their default settings, on three machines each."""
import abc
import base64
import contextlib
import json
import os
import tempfile
import urllib.request
import uuid
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import cluster
import fleet
from machines import MIB, SWITCH, Machine

RANGES = 12
LARGE_WRITE_DEADLINE_S = 10


class Store(abc.ABC):
    """servers[i] runs on machines[i]. The machine `outsider` is for another user's programs."""

    name: str
    port: int  # for clients
    large_write_mib: int  # the most whole MiB that one request may write

    def __init__(self, directory: str, machines: list[Machine], outsider: Machine) -> None:
        self.directory, self.machines, self.outsider = directory, machines, outsider
        self.servers: list[cluster.Process] = []
        self.others: list[cluster.Process] = []  # they too are killed at the end

    def addresses(self, machines: Sequence[Machine]) -> str:
        return ",".join(f"{machine.address}:{self.port}" for machine in machines)

    def without(self, victim: Machine) -> list[Machine]:
        return [machine for machine in self.machines if machine is not victim]

    def close(self) -> None:
        for process in (*self.others, *self.servers):
            if process.child is not None:
                process.kill()

    @abc.abstractmethod
    def start(self) -> None:
        """Returns when the store serves."""

    @abc.abstractmethod
    def load_options(self, machines: Sequence[Machine]) -> list[str]:
        """Point `flotilla bench` at these machines."""

    @abc.abstractmethod
    def busiest(self) -> Machine:
        """The machine that leads the most."""

    @abc.abstractmethod
    def follower(self) -> Machine:
        """A machine that leads nothing from now on."""

    @abc.abstractmethod
    def terms(self) -> dict[int, int]:
        """Raft's term of each group."""

    @abc.abstractmethod
    def write_large(self) -> bool:
        """Sends the largest write once. True if it is acknowledged in time."""

    @abc.abstractmethod
    def restart(self, index: int) -> None:
        """Restarts a server as its manual says, and returns when the next may follow."""


class Flotilla(Store):
    name, port, large_write_mib = "Flotilla", 7101, 8
    placement = f"{SWITCH}:7001"

    def _server(self, name: str, *words: object, wrapper: Sequence[str] = ()) -> cluster.Process:
        return cluster.Process(name, self.directory, [*words, "--insecure-listen-anywhere"],
                               self.port, wrapper)

    def _admin(self, *words: object) -> Any:
        return json.loads(fleet.flotilla("admin", *words, "--json",
                                         "--placement", self.placement)[0])

    def _wait_healthy(self) -> None:
        check = ["admin", "status", "--check", "--placement", self.placement]
        cluster.wait_until("`admin status --check` passes", lambda: cluster.run(check)[0] == 0,
                           timeout_s=120, poll_s=0.5)

    def start(self) -> None:
        # The ranges stand for large ones, which would not be merged.
        self.others.append(self._server(
            "placement", "placement", "--data-dir", f"{self.directory}/placement",
            "--listen", self.placement, "--birth-nodes", len(self.machines),
            "--split-keys", fleet.split_keys("put", RANGES), "--paused", "merge"))
        self.others[-1].start()
        for machine in self.machines:
            self.servers.append(self._server(
                machine.name, "node", "--name", machine.name, "--data-dir", machine.disk / "data",
                "--listen", self.addresses([machine]), "--placement", self.placement,
                wrapper=machine.wrapper).launch())
        for server in self.servers:
            server.wait_ready()
        self._wait_healthy()
        status = self._admin("status")
        nodes = [node["id"] for node in status["nodes"]]
        for index, row in enumerate(status["ranges"]):
            if row["leader_node"] != (node := nodes[index % len(nodes)]):
                self._admin("range", "transfer-leader", "--range", row["id"], "--to-node", node)

    def load_options(self, machines: Sequence[Machine]) -> list[str]:
        return ["--router", self.addresses(machines), "--request-ids"]

    def busiest(self) -> Machine:
        _, name = max((node["leaders"], node["name"]) for node in self._admin("status")["nodes"])
        return next(machine for machine in self.machines if machine.name == name)

    def follower(self) -> Machine:
        self._admin("node", "drain", self.machines[0].name)
        return self.machines[0]

    def terms(self) -> dict[int, int]:
        nodes = self._admin("status", "--node", self.addresses(self.machines))["nodes"]
        replicas = [(row["range"], row["term"]) for node in nodes for row in node["replicas"]]
        return dict(sorted(replicas))  # the highest term comes last

    def write_large(self) -> bool:
        import grpc
        kv, services = cluster.generated_client(self.directory)
        request = kv.WriteRequest(request_id=uuid.uuid4().bytes)
        for number in range(self.large_write_mib):
            request.operations.add(key=b"large/%d" % number, put=os.urandom(MIB))
        with cluster.grpc_channel(self.addresses(self.machines[:1])) as channel:
            try:
                stub = services.KeyValueStub(channel)
                answer = stub.Write(request, timeout=LARGE_WRITE_DEADLINE_S)
            except grpc.RpcError as error:
                if error.code() == grpc.StatusCode.INVALID_ARGUMENT:
                    raise fleet.Failed(f"the large write is not legal: {error}") from error
                return False
        return bool(answer.refusal == kv.REFUSAL_NONE)

    def restart(self, index: int) -> None:
        server = self.servers[index]
        self._admin("node", "drain", server.name)
        if (code := server.stop()) != 0:
            raise fleet.Failed(f"{server.name} ended with {code}:\n{server.tail()}")
        server.start()
        self._wait_healthy()
        self._admin("node", "undrain", server.name)


class Etcd(Store):
    name, port, large_write_mib = "etcd", 2379, 1

    def _call(self, machine: Machine, path: str, body: object = None, timeout_s: int = 2) -> Any:
        """The answer of the JSON gateway, or None."""
        data = None if body is None else json.dumps(body).encode()
        try:
            with urllib.request.urlopen(f"http://{self.addresses([machine])}/{path}", data,
                                        timeout_s) as answer:
                return json.load(answer)
        except OSError:
            return None

    def _wait_healthy(self) -> None:
        cluster.wait_until("etcd is healthy", lambda: all(
            (self._call(machine, "health") or {}).get("health") == "true"
            for machine in self.machines), timeout_s=120, poll_s=0.2)

    def _leader(self) -> tuple[Machine, int]:
        """The leader's machine and term."""
        def found() -> tuple[Machine, int] | None:
            for machine in self.machines:
                status = self._call(machine, "v3/maintenance/status", {})
                if status and status.get("leader") == status["header"]["member_id"]:
                    return machine, int(status["raftTerm"])
            return None
        leader: tuple[Machine, int] = cluster.wait_until("etcd has a leader", found, poll_s=0.2)
        return leader

    def start(self) -> None:
        peers = {machine.name: f"http://{machine.address}:2380" for machine in self.machines}
        for machine in self.machines:
            client, peer = f"http://{self.addresses([machine])}", peers[machine.name]
            self.servers.append(cluster.Process(machine.name, self.directory, [
                "--name", machine.name, "--data-dir", machine.disk / "data",
                "--listen-client-urls", client, "--advertise-client-urls", client,
                "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                "--initial-cluster", ",".join(f"{name}={url}" for name, url in peers.items()),
                "--logger", "zap", "--log-level", "error"],
                wrapper=machine.wrapper, program="etcd").launch())
        self._wait_healthy()

    def load_options(self, machines: Sequence[Machine]) -> list[str]:
        return ["--target", "etcd", "--endpoints", self.addresses(machines)]

    def busiest(self) -> Machine:
        return self._leader()[0]

    def follower(self) -> Machine:
        return self.without(self.busiest())[0]

    def terms(self) -> dict[int, int]:
        return {0: self._leader()[1]}

    def write_large(self) -> bool:
        put = {"key": b"large", "value": os.urandom(self.large_write_mib * MIB)}
        body = {field: base64.b64encode(data).decode() for field, data in put.items()}
        return self._call(self.machines[0], "v3/kv/put", body, LARGE_WRITE_DEADLINE_S) is not None

    def restart(self, index: int) -> None:
        """A leader hands over by itself when it gets SIGTERM."""
        self.servers[index].stop()
        self.servers[index].launch()
        self._wait_healthy()


@contextlib.contextmanager
def started(kind: type[Store], equip: Callable[[Machine], None] | None = None) -> Iterator[Store]:
    """`equip` prepares each server's machine."""
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="flotilla-faults-"))
        machines = [stack.enter_context(Machine(number, directory)) for number in (1, 2, 3, 4)]
        for machine in machines:
            machine.connect()
        store = kind(directory, machines[:3], outsider=machines[3])
        stack.callback(store.close)
        if equip:
            for machine in store.machines:
                equip(machine)
        store.start()
        yield store
