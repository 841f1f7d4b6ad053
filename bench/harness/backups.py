"""A backup as an operator handles it: by the commands of `flotilla backup` and `restore`."""
import json
import time
from collections.abc import Sequence
from typing import Any

import cluster

COUNTER_BITS = 18
PATIENCE_S = 120
Rows = dict[bytes, tuple[bytes, int]]  # the value and the version of each key


def seconds_of(version: int) -> float:
    """As Unix time."""
    return (version >> COUNTER_BITS) / 1000


def stored_rows(servers: Any, at: int = 0) -> Rows:
    """All rows of a cluster, now or at a version."""
    kv, services = cluster.generated_client(servers.directory)
    request = kv.ScanRequest(at=at, mode=kv.READ_MODE_SNAPSHOT) if at else kv.ScanRequest()
    rows: Rows = {}
    with cluster.grpc_channel(servers.router_address) as channel:
        while True:
            page = services.KeyValueStub(channel).Scan(request, timeout=PATIENCE_S)
            rows.update((row.key, (row.value, row.version)) for row in page.rows)
            if not page.more:
                return rows
            request.page_token = page.next_page_token


class Backup:
    """`access` has the options that every command needs to open the backup."""

    def __init__(self, url: str, access: Sequence[str] = ()) -> None:
        self.url, self.access = url, access

    def agent(self, servers: Any, *options: Any) -> Any:
        """`backup run`, not launched yet."""
        return cluster.Process("backup", servers.directory, [
            "backup", "run", "--to", self.url, "--placement", servers.placement_address,
            *self.access, *options])

    def command(self, *arguments: Any, timeout_s: float = PATIENCE_S) -> Any:
        """The JSON of a command that must succeed."""
        code, out, err = cluster.run([*arguments, "--from", self.url, "--json", *self.access],
                                     timeout_s)
        assert code == 0, f"{arguments} exited with {code}: {out}{err}"
        return json.loads(out)

    def newest(self) -> int:
        """The newest restorable version; 0 if there is none, or no backup yet."""
        code, out, _ = cluster.run(["backup", "list", "--from", self.url, "--json", *self.access],
                                   program=cluster.PLAIN_BIN)
        windows = json.loads(out)["windows"] if code == 0 else []
        return int(windows[-1]["last_version"]) if windows else 0

    def lag_s(self) -> float:
        return time.time() - seconds_of(self.newest())

    def wait_restorable(self, agent: Any, version: int = 1) -> int:
        """Until the backup has reached that version. Returns its newest."""
        def reached() -> int:
            assert agent.running(), f"the backup has ended:\n{agent.tail()}"
            newest = self.newest()
            return newest if newest >= version else 0
        return int(cluster.wait_until(f"the backup reaches {version}", reached, PATIENCE_S, 0.2))

    def restore(self, servers: Any, *options: Any) -> None:
        self.command("restore", "--placement", servers.placement_address, *options, timeout_s=1800)
