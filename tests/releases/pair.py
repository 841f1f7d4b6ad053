"""Two clusters after a planned switch from east to west, which another binary must keep in their
roles. Each has a backup of its placement from before the switch."""

import contextlib
import json
import os
import pathlib
import shutil
import tarfile
import tempfile
from collections.abc import Iterator
from typing import Any

import catalog
import cluster
import ledgers
import standbys
import stored
from backups import Backup
from servers import Servers

FILE = "pair.tar.xz"
SITES = ("east", "west")
PLACEMENT_BACKUP = "placement.backup"


def _site(directory: str, name: str) -> Servers:
    os.makedirs(f"{directory}/{name}", exist_ok=True)
    return Servers(directory=f"{directory}/{name}", nodes=1, ranges=1)


def _placement(*options: Any) -> None:
    code, _, error = cluster.run(["placement", *options])
    assert code == 0, error


def pay(servers: Servers, transfer: str) -> bool:
    """Returns whether it was a repeat."""
    answer, = ledgers.call(servers, f"transfer shop {transfer} bank=-1.00 ada=1.00")
    return bool(answer["replayed"])


def fed_transfers(servers: Servers) -> list[str]:
    out = servers.must("feed", "run", "books", "--ledger", "shop", "--to", "-", "--ordered",
                       "--once")
    return [line["id"] for line in map(json.loads, out.splitlines())
            if line.get("type") == "transfer"]


def lose_placement(servers: Servers) -> None:
    """Afterwards, only the node knows of the switch. The servers have not started."""
    shutil.rmtree(servers.path("placement"))
    _placement("--restore", servers.path(PLACEMENT_BACKUP), "--data-dir", servers.path("placement"))


@contextlib.contextmanager
def unpacked(release: str) -> Iterator[list[Servers]]:
    """East and west. Their servers have not started."""
    with tempfile.TemporaryDirectory(prefix="flotilla-pair-") as directory:
        with tarfile.open(catalog.HERE / release / FILE) as archive:
            archive.extractall(directory)
        yield [_site(directory, name) for name in SITES]


def _switch(east: Servers, west: Servers) -> None:
    """The feed has yet to deliver the payment before the switch, and the one after it."""
    ledgers.call(east, "open shop bank EUR --floor none")
    ledgers.call(east, "open shop ada EUR")
    backup = Backup(east.path("backup"))
    standby = standbys.Standby(west, backup)
    agent = backup.agent(east, "--continuous", "--interval", "100ms").launch()
    backup.wait_restorable(agent)
    follower = standby.follower().launch()
    standby.wait_moment(follower)
    fed_transfers(east)
    pay(east, "before")
    for site in east, west:
        _placement("--backup", site.path(PLACEMENT_BACKUP), "--placement", site.placement_address)
    standbys.switch(east, backup)
    standby.promote("--planned")
    pay(west, "after")
    cluster.wait_until("east knows its successor", lambda: east.status()["successor"])
    for process in agent, follower:
        process.kill()


def record(release: str) -> None:
    with tempfile.TemporaryDirectory(prefix="flotilla-pair-") as directory:
        east, west = (_site(directory, name) for name in SITES)
        stored.advance_timestamps(east.directory, stored.FOUNDED_MS, nodes=1, ranges=1)
        with east, west:
            _switch(east, west)
            paths = [east.path("backup")]
            for site in east, west:
                site.nodes[0].stop()
                site.nodes[0].start()  # it hears the role, and has stored that once it has stopped
                for process in reversed(site.processes()):
                    assert process.stop() == 0, process.tail()
                paths += map(site.path, (PLACEMENT_BACKUP, *site.data_directories()))
            stored.pack(directory, [pathlib.Path(path).relative_to(directory) for path in paths],
                        catalog.HERE / release / FILE)
