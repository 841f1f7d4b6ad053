"""A change feed and a watch of all keys, which follow a cluster through its planned switches."""

import json
import pathlib
import threading
from collections.abc import Iterator
from typing import Any

import cluster
import flotilla
from backups import PATIENCE_S
from books import Finding

Change = tuple[bytes, int]  # a key and a version


class Subscribers:
    def __init__(self, db: flotilla.Client, directory: pathlib.Path) -> None:
        self._db, self._files = db, directory / "feed"
        self._after = db.put(b"subscribers", b"begin").version
        self._watch = db.watch(b"", after=self._after)
        self._watched: list[Change] = []
        self._watcher = threading.Thread(target=self._listen, daemon=True)
        self._watcher.start()
        self._feed: Any = None

    def _listen(self) -> None:
        for event in self._watch:
            self._watched.append((event.key, event.version))

    def run_feed(self, servers: Any) -> None:
        """The same command at each site, except for --placement."""
        self.stop_feed()
        self._feed = cluster.Process("feed", servers.directory, [
            "feed", "run", "all", "--to", str(self._files), "--after", str(self._after), "--hex",
            "--previous", "--interval", "500ms", "--placement", servers.placement_address]).launch()

    def stop_feed(self) -> None:
        if self._feed and self._feed.running():
            self._feed.kill()

    def _lines(self) -> list[dict[str, Any]]:
        return [json.loads(line) for file in sorted(self._files.glob("changes/*.jsonl"))
                for line in file.read_text().splitlines()]

    def _has_fed(self, version: int) -> bool:
        assert self._feed.running(), f"the feed has ended:\n{self._feed.tail()}"
        return any(int(line.get("resolved", 0)) >= version for line in self._lines())

    def await_feed(self, version: int) -> None:
        cluster.wait_until("the feed catches up", lambda: self._has_fed(version), PATIENCE_S, 0.2)

    def finish(self) -> tuple[int, list[Finding]]:
        """Ends both. Returns how many changes there were, and what is wrong."""
        end = self._db.put(b"subscribers", b"end").version
        self.await_feed(end)
        cluster.wait_until("the watch catches up", lambda: self._watch.progress >= end, PATIENCE_S)
        self.stop_feed()
        self._watch.close()
        self._watcher.join()
        fed = {(bytes.fromhex(line["key_hex"]), int(line["version"])):
               int(line.get("previous_version", 0)) for line in self._lines() if "key_hex" in line}
        fed = {change: previous for change, previous in fed.items() if change[1] <= end}
        return len(fed), list(self._judge(fed, [each for each in self._watched if each[1] <= end]))

    def _judge(self, fed: dict[Change, int], watched: list[Change]) -> Iterator[Finding]:
        """Each change names the version before it, so a gap shows."""
        for (key, version), previous in fed.items():
            if previous > self._after and (key, previous) not in fed:
                yield "missed_changes", f"the feed lacks {key!r} at {previous}, before {version}"
        for key, version in fed.keys() ^ set(watched):
            yield "missed_changes", f"only the feed or only the watch has {key!r} at {version}"
        if len(watched) != len(set(watched)):
            yield "missed_changes", "the watch has delivered a change twice"
