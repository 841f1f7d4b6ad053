"""The scenario `cold`: a cluster below the oldest version upgrades only after a full stop."""

from collections.abc import Iterator
from typing import Any

import cluster
from backups import PATIENCE_S, stored_rows
from continued import commands_of
from pair_order import finalize

OLD_VERSION, MIGRATED_VERSION = 9, 10
ADVICE = "stop all servers"


def stop(process: Any) -> None:
    assert process.stop(PATIENCE_S) == 0, process.tail()


def expect_refused(process: Any, program: str, words: str) -> None:
    before, process.program = len(process.log()), program
    code = process.launch().wait(PATIENCE_S)
    said = process.log()[before:]
    assert code == 1 and words in said, f"{process.name} exits with {code}: {said}"


def start(processes: list[Any], program: str) -> None:
    for process in processes:
        process.program = program
        process.launch()
    for process in processes:
        process.wait_ready(PATIENCE_S)


def put(servers: Any, key: str) -> None:
    command = ["put", key, "value", "--router", servers.router_address]
    cluster.wait_until("a put is done", lambda: cluster.run(command)[0] == 0, PATIENCE_S)


def version_of(servers: Any) -> int:
    return int(servers.admin("upgrade", "status", "--timeout-ms", 30000)["cluster_version"])


def cold(options: Any) -> Iterator[str]:
    old, new = options.older_release, cluster.BIN
    with commands_of(old):
        c = cluster.Cluster(nodes=3, members=3, split_keys="m", secure=False)
        c.start()
    try:
        with commands_of(old):
            c.leading_member()
            for process in c.members[2], c.nodes[2]:
                stop(process)
                expect_refused(process, new, ADVICE)
                start([process], old)
                put(c, process.name)
            c.leading_member()
            assert version_of(c) == OLD_VERSION
            yield "a new member and a new node refuse to start, and the old ones go on"

            for command in (["admin", "erase", "--prefix", "k", "--placement", c.placement_address],
                            ["ledger", "pause", "shop", "--router", c.router_address]):
                with commands_of(new):
                    code, _, err = cluster.run(command)
                assert code == 1 and "the cluster is too old" in err, (command, code, err)
            yield "new commands refuse the old cluster"

            stop(c.members[2])
            stop(c.nodes[2])
            put(c, "missed")
            rows = stored_rows(c)
        for process in c.router, *c.members[:2], c.nodes[0]:
            stop(process)
        expect_refused(c.members[0], new, f"127.0.0.1:{c.nodes[1].port}")
        yield "a member names the last old node that runs"

        stop(c.nodes[1])
        start([*c.members[:2], *c.nodes[:2], c.router], new)
        assert version_of(c) == MIGRATED_VERSION and stored_rows(c) == rows
        put(c, "new")
        yield "after a full stop, a majority migrates the cluster and has all rows"

        expect_refused(c.nodes[2], old, "too old")
        start([c.members[2], c.nodes[2]], new)
        finalize(c)
        c.admin("check", timeout_s=5 * PATIENCE_S)
        yield "the missing servers return with the new binary, and the replicas agree"
    except BaseException:
        c.print_tails()
        raise
    finally:
        c.close()
