"""The scenario `safeguards`: they hold in a cluster whose release had them turned off."""

import pathlib
import sys
from collections.abc import Iterator
from typing import Any

import cluster
from backups import PATIENCE_S
from continued import commands_of
from pair_order import finalize

sys.path.insert(0, str(pathlib.Path(cluster.ROOT, "clients/python")))

import flotilla  # noqa: E402
from flotilla import add  # noqa: E402

ROW, STEP = "@ledger:shop/row", "@ledger:shop/step"


def restart(servers: Any, program: str) -> None:
    for process in servers.processes():
        assert process.stop(PATIENCE_S) == 0, process.tail()
        process.program = program
        process.start(PATIENCE_S)
    servers.wait_led(PATIENCE_S)


def expect_refusal(call: Any, *arguments: Any, **options: Any) -> None:
    try:
        call(*arguments, **options)
    except flotilla.Invalid as error:
        assert "may_damage_ledgers" in str(error), error
    else:
        raise AssertionError(f"a raw change has passed: {arguments}")


def expect_safeguards(servers: Any, db: flotilla.Client) -> None:
    expect_refusal(db.delete, ROW)
    expect_refusal(db.write, add(ROW, 1), add("other", 1))
    expect_refusal(db.delete_span, start="0", end="g")
    assert servers.status()["safeguards"] is True
    assert "off" not in str(servers.admin("settings", "get", "safeguards"))


def safeguards(options: Any) -> Iterator[str]:
    new = cluster.BIN
    with commands_of(options.release):
        servers = cluster.Cluster(nodes=1, split_keys="a", secure=False)
    with servers, flotilla.Client(servers.router_address, timeout=PATIENCE_S) as db:
        with commands_of(options.release):
            servers.admin("settings", "set", "safeguards", "off")
        first = db.write(add(ROW, 1), request_id="first").version
        steps = [add(STEP, 1)]
        hold = db.hold(add(ROW, 1), ttl=3600, on_confirm=steps, on_release=steps).id
        restart(servers, new)
        expect_safeguards(servers, db)
        assert db.write(add(ROW, 1), request_id="first", may_damage_ledgers=True).version == first
        yield "raw changes are refused before the upgrade is finalized"

        restart(servers, options.release)
        db.write(add(ROW, 1))
        code, _, err = cluster.run(["admin", "settings", "set", "safeguards", "off", "--yes",
                                    "--placement", servers.placement_address])
        assert code == 2, f"the new command has turned them off at the release: {err}"
        yield "the release goes on with its own setting"

        restart(servers, new)
        finalize(servers)
        expect_safeguards(servers, db)
        expect_refusal(db.confirm, hold)
        assert db.release(hold).steps_skipped
        assert [row.value for row in db.scan("@ledger:")] == [b"2"]
        servers.admin("settings", "set", "safeguards", "on")
        yield "the release's hold ends without its steps in a ledger"
