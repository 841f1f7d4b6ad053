"""The loads of the table `gateway`: the same client of etcd's API against etcd and Flotilla."""

import concurrent.futures
import contextlib
import functools
import itertools
import json
import os
import pathlib
import subprocess
import time
from typing import Any

import cluster
import control_plane
import etcd_stores
import measure
import systems
import workloads
from workloads import NO_SQL, VALUE_BYTES, Group, Load, Procedure, Settings

PREFIX = "/registry/"  # of the 256 keys of etcd_load.go
KUBERNETES_CLIENTS = 16


class Gateway(systems.Flotilla):
    """Flotilla, which the loads take for etcd."""

    name = "etcd"

    def __init__(self, directory: str, cuts: str = "") -> None:
        super().__init__(directory, cuts)
        self.ports = [cluster.free_port() for _ in self.members]
        for node, port in zip(self.members, self.ports):
            node.arguments += ["--etcd-listen", f"127.0.0.1:{port}"]

    def client_ports(self) -> list[int]:
        return self.ports

    def options(self) -> list[str]:
        return ["--target", "etcd", "--endpoints", ",".join(endpoints(self))]


class GatewayGroup(Group):
    def new_system(self, system_class: Any, directory: str) -> Any:
        if system_class.tls:
            raise measure.Failed("the table gateway is not measured with TLS; leave --tls out")
        if system_class is systems.Flotilla:
            return Gateway(directory, **self.setups.get("flotilla", {}))
        return system_class(directory)


def endpoints(system: Any) -> list[str]:
    """The leader comes first."""
    ports, leader = system.client_ports(), system.members.index(system.leader())
    return [f"127.0.0.1:{port}" for port in ports[leader:] + ports[:leader]]


def output_of(command: list[str], timeout_s: int, **environment: str) -> bytes:
    try:
        return subprocess.check_output(command, timeout=timeout_s, env=os.environ | environment)
    except (OSError, subprocess.SubprocessError) as error:
        raise measure.Failed(str(error)) from error


@functools.cache
def go_program() -> str:
    program = f"{cluster.ROOT}/build/tools/etcd_load"
    output_of(["go", "build", "-o", program, f"{cluster.ROOT}/bench/compare/etcd_load.go"], 600,
              GO111MODULE="off", CGO_ENABLED="0", GOPATH="/usr/share/gocode")
    return program


def go_load(system: Any, settings: Settings, events: bool = False) -> Any:
    return json.loads(output_of(
        [go_program(), f"-endpoint={endpoints(system)[0]}", f"-events={events}",
         f"-warm-up={settings.warm_up_s}s", f"-duration={settings.seconds}s"],
        90 + settings.seconds))


def create_config_maps(plane: control_plane.ControlPlane, until_s: float, prefix: str) -> int:
    """Returns how many were created in time."""
    with contextlib.closing(plane.connect()) as connection:
        for count in itertools.count():
            body = {"metadata": {"name": f"{prefix}-{count}"},
                    "data": {"a": os.urandom(VALUE_BYTES // 2).hex()}}
            response = plane.send("POST", "/api/v1/namespaces/default/configmaps", body, connection)
            answer = response.read()
            if response.status != 201:
                raise measure.Failed(f"a ConfigMap was refused: {answer!r}")
            if time.monotonic() > until_s:
                break
    return count


def config_maps(system: Any, settings: Settings) -> dict[str, float]:
    if not control_plane.program("kube-apiserver"):
        raise measure.Failed("kube-apiserver is not installed; ./dev fetches it with micromamba")
    store = etcd_stores.Store(pathlib.Path(system.directory), system.members, endpoints(system),
                              json_endpoints=[], flotilla=None)
    with (control_plane.ControlPlane(store) as plane,
          concurrent.futures.ThreadPoolExecutor(KUBERNETES_CLIENTS) as pool):
        plane.start_api_server()
        for phase, seconds in (("warm", settings.warm_up_s), ("timed", settings.seconds)):
            create = functools.partial(create_config_maps, plane, time.monotonic() + seconds)
            count = sum(pool.map(create, [f"{phase}-{n}" for n in range(KUBERNETES_CLIENTS)]))
    return {"per_s": count / settings.seconds}


def groups(settings: Settings) -> list[Group]:
    def alone(name: str, run: object, cuts: str = "") -> Group:
        return GatewayGroup(name, [Procedure(name, run)], {"flotilla": {"cuts": cuts}}, spoils=True)

    events = functools.partial(go_load, events=True)
    gets = Load("gateway-get", "get", ["--keys", settings.keys, "--value-bytes", VALUE_BYTES,
                                       "--no-preload", "--no-verify"], 256, systems=NO_SQL)
    return [
        alone("gateway-update", go_load),
        GatewayGroup("gateway-get", [gets], keys=settings.keys),
        alone("gateway-event-1", events),
        alone("gateway-event-16", events, ",".join(f"{PREFIX}{n:03}" for n in range(16, 256, 16))),
        alone("gateway-kubernetes", config_maps),
        alone("gateway-failover", workloads.failover),
        alone("gateway-memory", workloads.memory)]
