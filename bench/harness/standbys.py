"""A standby as an operator handles it: by the commands of `flotilla standby`."""
from typing import Any

import cluster
from backups import PATIENCE_S, Backup


class Standby:
    """`servers` is the standby's cluster."""

    def __init__(self, servers: Any, backup: Backup) -> None:
        self.servers, self.backup = servers, backup

    def follower(self, *options: Any, name: str = "follow") -> Any:
        """`standby follow`, not launched yet."""
        return cluster.Process(name, self.servers.directory, [
            "standby", "follow", "--from", self.backup.url, "--placement",
            self.servers.placement_address, *self.backup.access, *options])

    def state(self) -> dict[str, Any]:
        """What `admin status` says of it; empty if it is no standby, or does not answer."""
        return dict((self.servers.status() or {}).get("standby") or {})

    def moment(self) -> int:
        return int(self.state().get("moment_version", 0))

    def wait_moment(self, follower: Any, version: int = 1, timeout_s: float = PATIENCE_S) -> int:
        """Until the standby has reached that version. Returns its moment."""
        def reached() -> int:
            assert follower.running(), f"the follower has ended:\n{follower.tail()}"
            moment = self.moment()
            return moment if moment >= version else 0
        return int(cluster.wait_until(f"the standby reaches {version}", reached, timeout_s, 0.1))

    def promote(self, *options: Any) -> Any:
        return self.backup.command("standby", "promote", "--placement",
                                   self.servers.placement_address, *options)


def switch(primary: Any, backup: Backup, *options: Any) -> Any:
    return backup.command("standby", "switch", "--placement", primary.placement_address, *options)
