"""The soak's continuous backup and its change feed, which are processes of their own."""

import json
import pathlib
import sys
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "harness"))

import cluster  # noqa: E402
from backups import Backup, stored_rows  # noqa: E402
from client import Client  # noqa: E402
from watchers import Watcher  # noqa: E402


class ContinuousBackup:
    """Takes a new base every `period_s`, and keeps as long."""

    def __init__(self, servers: Any, client: Client, period_s: int) -> None:
        self.servers, self.tally, self.period_s = servers, client.tally, period_s
        self.backup = Backup(servers.path("backup"))
        self.process = self.backup.agent(servers, "--continuous", "--interval", "1s",
                                         "--full-every", period_s).launch()
        self.backup.wait_restorable(self.process)

    def prune(self) -> None:
        if len(windows := self.backup.command("backup", "list")["windows"]) != 1:
            self.tally.find("lost", f"the backup has a gap: {windows}")
        pruned = self.backup.command("backup", "prune", "--keep", f"{self.period_s}s")
        self.tally.done["pieces pruned"] += pruned["pieces"]

    def verify(self, now: int) -> None:
        """`now` is a version from after the last write."""
        self.backup.wait_restorable(self.process, now)
        self.backup.command("backup", "verify")
        expected = rows_with_versions(self.servers)
        with cluster.Cluster(nodes=1, ranges=1) as restored:
            self.backup.restore(restored, "--at", now)
            self.tally.compare_rows(rows_with_versions(restored), expected)
        self.tally.done["rows restored"] = len(expected)


def rows_with_versions(servers: Any) -> dict[bytes, bytes]:
    return {key: b"%s@%d" % row for key, row in stored_rows(servers).items()}


class Feed(Watcher):
    """An ordered feed into files. Without its repeats, it must pass as an ordered watch. It begins
    before its prefix has a key."""

    def __init__(self, servers: Any, client: Client, prefix: bytes, after: int) -> None:
        super().__init__(client, prefix, after, ordered=True)
        self.folder = pathlib.Path(servers.path("feed"))
        self.process = cluster.Process("feed", servers.directory, [
            "feed", "run", "soak", "--prefix", prefix.decode(), "--to", self.folder, "--ordered",
            "--previous", "--after", after, "--placement", servers.placement_address])

    def follow(self) -> None:
        number = 1
        while not self.over.wait(0.5):
            while (path := self.folder / "changes" / f"{number:012}.jsonl").exists():
                for line in path.read_text().splitlines()[1:]:
                    self.take_line(json.loads(line))
                number += 1

    def take_line(self, line: dict[str, Any]) -> None:
        if "resolved" in line:
            self.progress = max(self.progress, int(line["resolved"]))
            return
        event = self.client.kv.Event(
            key=line["key"].encode(), value=line["value"].encode(), version=int(line["version"]),
            previous_version=int(line.get("previous_version", 0)))
        if event.version > self.rows.get(event.key, (0, b""))[0]:
            self.check_order(event)
            self.apply(event)
