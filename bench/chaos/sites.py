"""The two clusters, and the agents beside them: a backup, its follower and a feed."""

import itertools
import json
import pathlib
from typing import Any

import cluster
import flotilla
import standbys
from backups import PATIENCE_S, Backup
from late_proxy import Duplicates, LateProxy
from orders import LEDGER, PREFIX
from rules import Rule

FEED, MARK = "books", "mark"
# The setting `retention` overrides this, except while something is erased.
SHORT_RETENTION = "--testing-short-retention", "--retention-s", 5
REFUSAL_S = 0.5  # a cluster that is closed may only let a call run out of time


class Site:
    """Clients and commands come through proxies. `db` is the test's own, direct way."""

    def __init__(self, name: str, duplicates: Duplicates) -> None:
        self.name = name
        self.for_clients, self.router, self.placement = (LateProxy(duplicates) for _ in range(3))
        self.servers: Any = None

    def start_empty(self, directory: pathlib.Path, *placement_options: str) -> None:
        self.close()
        directory.mkdir()
        self.servers = cluster.Cluster(
            split_keys=f"{PREFIX}a:c,{PREFIX}t:", directory=str(directory), kept=True, secure=False,
            clock=cluster.PATIENT_CLOCK, loops=1, schedulers=True, node_options=SHORT_RETENTION,
            placement_options=placement_options)
        self.db = flotilla.Client(self.servers.router_address, timeout=PATIENCE_S)
        self.for_clients.target = self.router.target = self.servers.router_address
        self.placement.target = self.servers.placement_address
        self.servers.start()

    def lose_power(self) -> None:
        self.servers.close()

    def close(self) -> None:
        if self.servers:
            self.db.close()
            self.lose_power()

    def takes_writes(self) -> bool:
        try:
            self.db.put(MARK, "", timeout=REFUSAL_S)
        except flotilla.Error:
            return False
        return True

    def rows(self, prefix: str = "", at: int = 0) -> set[tuple[bytes, bytes, int]]:
        return {(row.key, row.value, row.version) for row in self.db.scan(prefix, at=at)
                if row.key != MARK.encode()}


class Pair:
    def __init__(self, directory: pathlib.Path, duplicates: Duplicates) -> None:
        self.primary, self.second = Site("east", duplicates), Site("west", duplicates)
        self.agents: dict[str, Any] = {}
        self._directory, self._numbers = directory, itertools.count(1)
        self.sink = self.new_path("feed")

    def new_path(self, name: str) -> pathlib.Path:
        return self._directory / f"{name}-{next(self._numbers)}"

    def new_client(self) -> flotilla.Client:
        return flotilla.Client(self.primary.for_clients.address,
                               standby=self.second.for_clients.address)

    def now(self) -> int:
        return self.primary.db.put(MARK, "").version

    def swap(self) -> None:
        self.primary, self.second = self.second, self.primary

    def close(self) -> None:
        self.kill(*self.agents)
        self.primary.close()
        self.second.close()

    # ---- agents ----

    def kill(self, *names: str) -> None:
        for name in names:
            if name in self.agents and self.agents[name].child:
                self.agents[name].kill()

    def set_up_standby(self) -> None:
        """Backs the primary up to a new target, which the emptied second site follows."""
        self.kill("backup", "follower")
        for hold in self.primary.servers.admin("holds", "list")["holds"]:
            if hold["name"].startswith("backup/"):  # it would keep an erasure waiting for a day
                self.primary.servers.admin("holds", "drop", hold["name"], "--yes")
        self.backup = Backup(str(self.new_path("backup")))
        self.agents["backup"] = self.backup.agent(self.primary.servers, "--continuous",
                                                  "--interval", "1s").launch()
        self.second.start_empty(self.new_path(self.second.name), "--standby")
        self.standby = standbys.Standby(self.second.servers, self.backup)
        self.backed_up()
        self.agents["follower"] = self.standby.follower().launch()
        self.followed()

    def run_feed(self) -> None:
        self.kill("feed")
        servers = self.primary.servers
        self.agents["feed"] = cluster.Process("feed", servers.directory, [
            "feed", "run", FEED, "--ledger", LEDGER, "--scan", "--to", self.sink,
            "--interval", "500ms", "--placement", servers.placement_address]).launch()

    def backed_up(self) -> int:
        """Returns the present version, once the backup has it."""
        version = self.now()
        self.backup.wait_restorable(self.agents["backup"], version)
        return version

    def followed(self) -> int:
        """Returns the standby's moment, once that has reached the present."""
        return self.standby.wait_moment(self.agents["follower"], self.now())

    def fed(self) -> list[dict[str, Any]]:
        """Returns the feed's lines, once they have reached the present."""
        version, feed = self.now(), self.agents["feed"]
        files: dict[pathlib.Path, list[dict[str, Any]]] = {}

        def has_caught_up() -> bool:
            assert feed.running(), f"the feed has ended:\n{feed.tail()}"
            for file in sorted(set(self.sink.glob("changes/*.jsonl")) - files.keys()):
                files[file] = [json.loads(line) for line in file.read_text().splitlines()]
                if any(int(line.get("resolved", 0)) >= version for line in files[file]):
                    return True
            return False
        Rule.ONCE.eventually("the feed catches up", has_caught_up)
        return [line for file in sorted(files) for line in files[file]]
