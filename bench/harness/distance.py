"""Distance between the processes of a cluster on loopback, without privileges.

Every member and node advertises a port of this module. A connection to such a port is passed on by
two late_copy processes, which delay it if the process that dialled is in another zone. A process
that is in no zone, such as a client, is near to all. Each zone has a loopback address of its own,
because placement's lead does not follow the writers within one host.

    c = Cluster(members=3)
    with Distance(c, {c.members[0]: "a", c.nodes[0]: "a", ...}, round_trip_us=5000), c:
        ...
"""
import contextlib
import os
import pathlib
import selectors
import socket
import subprocess
import threading

from cluster import Cluster, Process, free_port

SOURCE = pathlib.Path(__file__).with_name("late_copy.c")
HOST = "127.0.0.1"


def socket_name(local_port: int, remote_port: int) -> str:
    """The link in /proc/PID/fd of the socket between these ports; empty if it is gone."""
    for table in ("/proc/net/tcp", "/proc/net/tcp6"):
        with contextlib.suppress(FileNotFoundError):
            for line in pathlib.Path(table).read_text().splitlines()[1:]:
                fields = line.split()
                ports = [int(address.rpartition(":")[2], 16) for address in fields[1:3]]
                if ports == [local_port, remote_port] and fields[9] != "0":
                    return f"socket:[{fields[9]}]"
    return ""


def holds(process: Process, name: str) -> bool:
    """Descriptors and the process itself may go while they are looked at."""
    if process.child is None:
        return False
    with contextlib.suppress(OSError):
        for descriptor in pathlib.Path(f"/proc/{process.child.pid}/fd").iterdir():
            with contextlib.suppress(OSError):
                if os.readlink(descriptor) == name:
                    return True
    return False


class Distance:
    """Changes the command lines of a cluster that has not started. As a context: it relays."""

    def __init__(self, c: Cluster, zone_of: dict[Process, str], round_trip_us: int) -> None:
        self._zone_of = zone_of
        self._delay_us = round_trip_us // 2
        self._program = c.path("late_copy")
        self._copies: list[subprocess.Popen[bytes]] = []
        self._far_copies: list[subprocess.Popen[bytes]] = []
        self._listeners = selectors.DefaultSelector()
        self._ending = threading.Event()
        self._thread = threading.Thread(target=self._accept, daemon=True)
        subprocess.run(["cc", "-O2", "-D_GNU_SOURCE", "-o", self._program, SOURCE], check=True)
        relayed = {f"{HOST}:{server.port}": self._listen(server) for server in zone_of}
        for server in zone_of:
            arguments = server.arguments
            for at in range(1, len(arguments)):
                if arguments[at - 1] in ("--placement", "--join"):
                    arguments[at] = ",".join(relayed[each] for each in arguments[at].split(","))
            arguments += ["--advertise", relayed[f"{HOST}:{server.port}"]]

    def __enter__(self) -> "Distance":
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._ending.set()
        self._thread.join()
        for key in list(self._listeners.get_map().values()):
            key.data[0].close()
        self._listeners.close()
        for copy in self._copies:
            copy.kill()
            copy.wait()

    def bytes_between_zones(self) -> int:
        """So far, on the connections that are open."""
        total = 0
        for copy in list(self._far_copies):
            with contextlib.suppress(OSError):
                total += int(pathlib.Path(f"/proc/{copy.pid}/io").read_text().split()[1])
        return total

    def _listen(self, server: Process) -> str:
        port = free_port()
        host = f"127.0.0.{2 + sorted(set(self._zone_of.values())).index(self._zone_of[server])}"
        listener = socket.create_server((host, port))
        self._listeners.register(listener, selectors.EVENT_READ, (listener, server))
        return f"{host}:{port}"

    def _accept(self) -> None:
        while not self._ending.is_set():
            for key, _ in self._listeners.select(0.1):
                listener, server = key.data
                # The dialler may have given up, and a server that is not up refuses.
                with contextlib.suppress(ConnectionError):
                    near, (_, port) = listener.accept()
                    with near, socket.create_connection((HOST, server.port)) as far:
                        self._relay(near, far, self._crosses(port, near.getsockname()[1], server))

    def _crosses(self, from_port: int, to_port: int, server: Process) -> bool:
        name = socket_name(from_port, to_port)
        return any(zone != self._zone_of[server] and holds(process, name)
                   for process, zone in self._zone_of.items())

    def _relay(self, one: socket.socket, other: socket.socket, crosses: bool) -> None:
        for source, sink in ((one, other), (other, one)):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            copy = subprocess.Popen([self._program, str(self._delay_us if crosses else 0)],
                                    stdin=source.fileno(), stdout=sink.fileno())
            self._copies.append(copy)
            if crosses:
                self._far_copies.append(copy)
