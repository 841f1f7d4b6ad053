"""The scenario `pair`: a primary and its standby are upgraded in either order."""

import contextlib
import json
from collections.abc import Iterator
from typing import Any
from unittest import mock

import cluster
from backups import PATIENCE_S, Backup
from standbys import Standby

CURE = "`flotilla admin upgrade finalize` there"


def upgrade(servers: Any) -> None:
    for process in servers.processes():
        assert process.stop(PATIENCE_S) == 0, process.tail()
        process.program = cluster.BIN
        process.start(PATIENCE_S)
    servers.wait_led(PATIENCE_S)


def restart(job: Any) -> None:
    if job.running():
        job.kill()
    job.program = cluster.BIN
    job.launch()


def finalize(servers: Any, *options: str, refusal: str = "") -> None:
    def has_outcome() -> bool:
        code, _, err = cluster.run(["admin", "upgrade", "finalize", *options,
                                    "--placement", servers.placement_address])
        assert code != 0 or not refusal, "it has finalized"
        return bool(refusal in err if refusal else code == 0)
    cluster.wait_until(f"finalize ends with '{refusal}'", has_outcome, PATIENCE_S, 0.2)


class Pair:
    """It begins with an upgraded primary, whose standby and follower are the release's."""

    def __init__(self, stack: contextlib.ExitStack, release: str) -> None:
        with mock.patch.object(cluster, "BIN", release):
            self.east, self.west = (
                stack.enter_context(cluster.Cluster(nodes=1, ranges=1, secure=False))
                for _ in range(2))
            self.backup = Backup(self.east.path("copy"))
            self.standby = Standby(self.west, self.backup)
            agent = self.backup.agent(self.east, "--continuous", "--interval", "200ms")
            self.follower = self.standby.follower()
        stack.callback(agent.launch().kill)
        self.backup.wait_restorable(agent)
        stack.callback(self.follower.launch().kill)
        self.expect_following()
        upgrade(self.east)
        status = ["admin", "upgrade", "status", "--placement", self.east.placement_address]
        assert "does not tell whether a standby" in cluster.run(status)[1]
        restart(agent)
        self.expect_refusal()

    def put_mark(self) -> int:
        code, out, err = cluster.run(["put", "mark", "", "--json",
                                      "--router", self.east.router_address])
        assert code == 0, err
        return int(json.loads(out)["version"])

    def expect_following(self) -> None:
        self.standby.wait_moment(self.follower, self.put_mark())

    def expect_refusal(self) -> None:
        self.expect_following()
        finalize(self.east, refusal="finalize it first")
        status = self.east.admin("upgrade", "status")
        assert status["standby_behind"] and not status["ready"], status


def pair(options: Any) -> Iterator[str]:
    with contextlib.ExitStack() as stack:
        sites = Pair(stack, options.release)
        upgrade(sites.west)
        cluster.wait_until("the follower has found placement again", lambda: any(
            router["kind"] == "standby"
            for router in sites.west.admin("upgrade", "status")["routers"]), PATIENCE_S, 0.2)
        finalize(sites.west, refusal="standby's follower")
        finalize(sites.west, "--allow-old-routers")
        sites.put_mark()
        assert sites.follower.wait(PATIENCE_S) != 0, "the old follower goes on"
        assert "too old for cluster version" in sites.follower.log(), sites.follower.tail()
        finalize(sites.east, refusal="finalize it first")
        restart(sites.follower)
        finalize(sites.east)
        sites.expect_following()
        yield "the primary finalizes only after its standby and the follower"

    with contextlib.ExitStack() as stack:
        sites = Pair(stack, options.release)
        restart(sites.follower)
        sites.expect_refusal()
        finalize(sites.east, "--force")
        cluster.wait_until("the standby's status names the cure",
                           lambda: CURE in str(sites.standby.state()), PATIENCE_S, 0.5)
        assert CURE in sites.follower.log(), sites.follower.tail()
        code, _, err = cluster.run(["standby", "promote", "--from", sites.backup.url,
                                    "--placement", sites.west.placement_address], PATIENCE_S)
        assert code == 1 and CURE in err, err
        upgrade(sites.west)
        finalize(sites.west)
        sites.expect_following()
        yield "a standby that was left behind waits, and goes on once it is upgraded"
