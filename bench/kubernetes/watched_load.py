"""Writers that take objects through a fixed life, and one watch that must report every step."""
import concurrent.futures
import itertools
import json
import threading
import time
import urllib.parse
from typing import Any, NamedTuple

import cluster
from control_plane import ControlPlane

NAMESPACES = ["east", "north", "south", "west"]
SELECTOR = "labelSelector=step"
WRITE_PAUSE_S = 0.1
PAGE_OBJECTS = 5


class Change(NamedTuple):
    namespace: str
    name: str
    kind: str
    step: str


class WatchedLoad:
    """One writer for each namespace. The watch is never opened a second time."""

    def __init__(self, plane: ControlPlane, resource: str) -> None:
        self.plane = plane
        self.resource = resource
        self.written: list[Change] = []
        self.seen: list[tuple[int, Change]] = []  # with the resource version
        self.repeated: list[Change] = []  # writes whose first outcome was unknown
        self.watch_end: object = None
        self.stopping = threading.Event()
        self.first_version = int(self._list("limit=1")["metadata"]["resourceVersion"])
        threading.Thread(target=self._watch, daemon=True).start()
        pool = concurrent.futures.ThreadPoolExecutor(len(NAMESPACES))
        self.writers = [pool.submit(self._write, namespace) for namespace in NAMESPACES]
        plane.callback(self.stopping.set)

    def _list(self, query: str) -> Any:
        return self.plane.call("GET", f"/api/v1/{self.resource}?{query}")

    def _watch(self) -> None:
        path = f"/api/v1/{self.resource}?watch=1&{SELECTOR}&resourceVersion={self.first_version}"
        try:
            with self.plane.send("GET", path) as response:
                for event in map(json.loads, response):
                    assert event.get("type") in ("ADDED", "MODIFIED", "DELETED"), event
                    meta = event["object"]["metadata"]
                    self.seen.append((int(meta["resourceVersion"]), Change(
                        meta["namespace"], meta["name"], event["type"], meta["labels"]["step"])))
            self.watch_end = "the server closed it"
        except Exception as error:  # check_running reports it in the main thread
            self.watch_end = error

    def _write(self, namespace: str) -> None:
        for number in itertools.count():
            life = [("ADDED", "0"), ("MODIFIED", "1"), ("MODIFIED", "2"), ("DELETED", "2")]
            for kind, step in life if number % 3 == 0 else life[:-1]:
                if self.stopping.wait(WRITE_PAUSE_S):
                    return
                change = Change(namespace, f"object-{number}", kind, step)
                self._apply(change)
                self.written.append(change)

    def _apply(self, change: Change) -> None:
        """A write fails when its gateway is killed. Repeating it changes the object only once."""
        path = f"/api/v1/namespaces/{change.namespace}/{self.resource}"
        body = {"metadata": {"name": change.name, "labels": {"step": change.step}}}
        method, done_before = {"ADDED": ("POST", 409), "MODIFIED": ("PATCH", 200),
                               "DELETED": ("DELETE", 404)}[change.kind]
        if method != "POST":
            path += f"/{change.name}"
        deadline = time.monotonic() + 60
        for attempt in itertools.count():
            status, answer = self.plane.attempt(method, path, None if method == "DELETE" else body)
            if status < 300 or (attempt > 0 and status == done_before):
                return
            assert status >= 500 and time.monotonic() < deadline, f"{change}: {answer}"
            if attempt == 0:
                self.repeated.append(change)
            time.sleep(WRITE_PAUSE_S)

    def check_running(self) -> None:
        assert self.watch_end is None, f"the watch of {self.resource} ended: {self.watch_end!r}"
        for writer in self.writers:
            if writer.done():
                writer.result()

    def wait_progress(self) -> None:
        """Until the watch has reported several new writes of every namespace."""
        before = len(self.written)

        def progressed() -> bool:
            self.check_running()
            news = [change.namespace for _, change in self.seen[before:]]
            return all(news.count(namespace) >= 4 for namespace in NAMESPACES)
        cluster.wait_until(f"{self.resource} are written and watched", progressed, 60, 0.1)

    def check_paged_list(self) -> None:
        """While writes go on, the pages must show what the events up to their version add up to."""
        page = self._list(f"limit={PAGE_OBJECTS}")
        version, items = int(page["metadata"]["resourceVersion"]), page["items"]
        count = len(items) + page["metadata"].get("remainingItemCount", 0)
        while token := page["metadata"].get("continue"):
            page = self._list(f"limit={PAGE_OBJECTS}&continue={urllib.parse.quote(token)}")
            items += page["items"]
        assert len(items) == count, f"{count} {self.resource} were announced, {len(items)} listed"
        cluster.wait_until("the watch passes the list", lambda: self.seen[-1][0] >= version, 60)
        last = {change[:2]: (at, change.kind) for at, change in self.seen if at <= version}
        expected = sorted((*key, at) for key, (at, kind) in last.items() if kind != "DELETED")
        listed = [(meta["namespace"], meta["name"], int(meta["resourceVersion"]))
                  for item in items if (meta := item["metadata"])["namespace"] in NAMESPACES]
        assert listed == expected, f"the list and the watch differ: {set(listed) ^ set(expected)}"

    def finish(self) -> None:
        """Stops the writers. Every write must have had one event, in the order of the versions."""
        self.stopping.set()
        concurrent.futures.wait(self.writers)

        def complete() -> bool:
            self.check_running()
            return len(self.seen) >= len(self.written)
        cluster.wait_until(f"every write of {self.resource} has its event", complete)
        for earlier, later in itertools.pairwise(self.seen):
            assert earlier[0] < later[0], f"events out of order: {earlier}, {later}"
        for namespace in NAMESPACES:
            for write, event in itertools.zip_longest(
                    (change for change in self.written if change.namespace == namespace),
                    (change for _, change in self.seen if change.namespace == namespace)):
                assert write == event, f"wrote {write}, but the watch reported {event}"
