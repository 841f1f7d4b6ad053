"""The soak's watchers: one that is ordered, one that is not, and one that never reads."""

import threading
import time
from typing import Any

import grpc

from client import FINAL, Client, prefix_end


class Watcher:
    """Follows a prefix over broken streams, and rebuilds its rows from the events."""

    def __init__(self, client: Client, prefix: bytes, after: int, ordered: bool) -> None:
        self.client, self.prefix, self.ordered = client, prefix, ordered
        self.progress = after
        self.rows: dict[bytes, tuple[int, bytes]] = {}
        self.last_version = after
        self.events = 0
        self.stream: Any = None
        self.over = threading.Event()

    def follow(self) -> None:
        kv = self.client.kv
        while not self.over.is_set():
            self.stream = self.client.store.Watch(kv.WatchRequest(
                intervals=[kv.Interval(start=self.prefix, end=prefix_end(self.prefix))],
                after=self.progress, ordered=self.ordered))
            try:
                for response in self.stream:
                    self.take(response)
            except grpc.RpcError as error:
                if error.code() in FINAL:
                    raise
                self.over.wait(0.1)

    def take(self, response: Any) -> None:
        if response.compacted:
            raise RuntimeError(f"the watch of {self.prefix!r} has fallen behind the retention")
        for event in response.events:
            if self.ordered:
                self.check_order(event)
            self.apply(event)
        self.progress = max(self.progress, response.progress)

    def check_order(self, event: Any) -> None:
        """The accounts add up to 0 between any two transactions."""
        if event.version < self.last_version:
            self.client.tally.find("wrong", f"an event of {event.key!r} is out of order")
        if event.version > self.last_version:
            self.client.tally.compare("the sum that the ordered watch shows",
                                      sum(int(value) for _, value in self.rows.values()), 0)
        self.last_version = event.version

    def apply(self, event: Any) -> None:
        version = self.rows.get(event.key, (0, b""))[0]
        if event.version <= self.progress:
            self.client.tally.find("wrong", f"an event of {event.key!r} came below the progress")
        if event.version <= version:
            return  # a new stream begins at the progress
        if event.previous_version != version:
            self.client.tally.find("lost", f"an event of {event.key!r} before {event.version}")
        self.rows[event.key] = (event.version, event.value)
        self.events += 1

    def verify(self, now: int) -> None:
        """`now` is a version from after the last write."""
        deadline = time.monotonic() + self.client.patience_s
        while self.progress < now:
            if time.monotonic() > deadline:
                raise TimeoutError(f"the events of {self.prefix!r} have not reached {now}")
            time.sleep(0.05)
        self.client.tally.compare_rows({key: value for key, (_, value) in self.rows.items()},
                                       self.client.rows(self.prefix))

    def stop(self) -> None:
        self.over.set()
        if self.stream:
            self.stream.cancel()


class StalledWatcher:
    """Reads nothing of a busy prefix, and is replaced from time to time."""

    def __init__(self, client: Client, prefix: bytes) -> None:
        self.client, self.prefix = client, prefix
        self.stream: Any = None

    def replace(self) -> None:
        kv = self.client.kv
        self.stop()
        self.stream = self.client.store.Watch(kv.WatchRequest(
            intervals=[kv.Interval(start=self.prefix, end=prefix_end(self.prefix))]))

    def stop(self) -> None:
        if self.stream:
            self.stream.cancel()
