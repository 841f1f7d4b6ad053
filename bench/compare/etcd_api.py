"""The loads of the table `gateway`: the same client of etcd's API against etcd and Flotilla."""

import concurrent.futures
import contextlib
import dataclasses
import functools
import itertools
import json
import os
import pathlib
import subprocess
import sys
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
SIXTEEN_RANGES = ",".join(f"{PREFIX}{n:03}" for n in range(16, 256, 16))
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
    sources = [f"{cluster.ROOT}/bench/compare/etcd_{name}.go" for name in ("load", "crowd")]
    output_of(["go", "build", "-o", program, *sources], 600,
              GO111MODULE="off", CGO_ENABLED="0", GOPATH="/usr/share/gocode")
    return program


def go_load(system: Any, settings: Settings, load: str, everywhere: bool = True) -> Any:
    addresses = endpoints(system) if everywhere else endpoints(system)[:1]
    return json.loads(output_of(
        [go_program(), f"-endpoints={','.join(addresses)}", f"-load={load}",
         f"-objects={settings.keys}", f"-warm-up={settings.warm_up_s}s",
         f"-duration={settings.seconds}s"], 180 + settings.seconds))


def fill(system: Any, settings: Settings) -> None:
    go_load(system, settings, "fill")
    measure.wait_quiet(system)


def paged_lists(system: Any, settings: Settings) -> dict[str, float]:
    """The processor time of all servers for one whole list. The first list only warms them up."""
    def cpu_s() -> float:
        return sum(float(measure.account(process.child.pid)["cpu_s"])
                   for process in system.processes().values())

    fill(system, settings)
    go_load(system, dataclasses.replace(settings, warm_up_s=0, seconds=1), "list")
    before_s = cpu_s()
    figures = go_load(system, dataclasses.replace(settings, warm_up_s=0), "list")
    return {"cpu_ms": (cpu_s() - before_s) * 1000 / figures["done"], "p50_ms": figures["p50_ms"]}


def updates_in_crowd(system: Any, settings: Settings) -> Any:
    """etcd may lose leases on a small machine, and is measured all the same."""
    fill(system, settings)
    figures = go_load(system, settings, "crowd")
    beside = f"{figures['pages']:,} pages were listed, and {figures['leases_lost']:,} leases lost"
    if figures["leases_lost"] and isinstance(system, Gateway):
        raise measure.Failed(beside)
    print(f"    {beside}", file=sys.stderr)
    return figures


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

    at_leader = functools.partial(go_load, everywhere=False)
    gets = Load("gateway-get", "get", ["--keys", settings.keys, "--value-bytes", VALUE_BYTES,
                                       "--no-preload", "--no-verify"], 256, systems=NO_SQL)
    return [
        alone("gateway-update", functools.partial(at_leader, load="update")),
        GatewayGroup("gateway-get", [gets], keys=settings.keys),
        alone("gateway-event-1", functools.partial(at_leader, load="event")),
        alone("gateway-event-16", functools.partial(go_load, load="event"), SIXTEEN_RANGES),
        alone("gateway-list", paged_lists, SIXTEEN_RANGES),
        alone("gateway-crowd", updates_in_crowd, SIXTEEN_RANGES),
        alone("gateway-kubernetes", config_maps),
        alone("gateway-failover", workloads.failover),
        alone("gateway-memory", workloads.memory)]
