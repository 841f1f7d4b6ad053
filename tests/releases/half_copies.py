"""Copies of ledgers that one binary leaves half made, and another must finish."""

import pathlib
from typing import Any

import cluster
import copies
import ledgers
from ledger_rows import check
from servers import Servers, must

EXPORT = "visitor.jsonl"
VISITOR, RESTORED = "@ledger:visitor/", "@ledger:restored/"
TRANSFERS = 340  # with three rows each, they need a second batch of an import
SECOND_BATCH_LINE = 1002


def _stop_an_import(servers: Servers) -> None:
    """The export ends with the key "A", which the user may not write. So its last batch fails."""
    servers.admin("role", "grant", "clerk", "read,write", VISITOR)
    history = pathlib.Path(servers.path("visitor.csv"))
    history.write_text("id,date,from,to,amount\n" + "".join(
        f"{number},2024-01-15,bank,ada,0.01\n" for number in range(TRANSFERS)))
    ledgers.call(servers, "import visitor --currency EUR --outside bank --seal", history)
    ledgers.call(servers, "authorize visitor open ada=-1.00 bank=1.00")
    must(servers, "put", "A", "last")
    must(servers, "export", VISITOR, "B", "--to", servers.path(EXPORT))
    must(servers, "delete-span", VISITOR, "B", "--may-damage-ledgers")
    as_ada = ["--router", servers.router_address, "--certs-dir", servers.certs("ada")]
    cluster.wait_until("the router knows the permission",
                       lambda: cluster.run(["get", VISITOR, *as_ada])[0] == 1)
    code, _, error = cluster.run(["import", servers.path(EXPORT), *as_ada])
    assert code == 5 and f"--from-line {SECOND_BATCH_LINE}" in error, error


def _restore(servers: Servers, *options: Any) -> None:
    plain, _ = copies.backups_of(servers)
    plain.restore(servers, "--prefix", "@ledger:shop/", "--into", RESTORED, *options)


def _stop_a_restore(servers: Servers) -> None:
    """Nothing stops a restore at a chosen row, so this undoes its last writes."""
    _restore(servers)
    must(servers, "put", RESTORED, "restore", "--may-damage-ledgers")
    must(servers, "delete-span", "--prefix", f"{RESTORED}t:", "--may-damage-ledgers")


def _expect_closed(servers: Servers, ledger: str) -> None:
    findings, _ = check(servers, ledger)
    assert findings[0]["key"] == f"@ledger:{ledger}/", findings
    code, _, error = cluster.run(["ledger", "account", ledger, "ada", "--timeout-ms", 500,
                                  "--router", servers.router_address])
    assert code == 3, error


def leave(servers: Servers) -> None:
    _stop_an_import(servers)
    _stop_a_restore(servers)


def finish_import(servers: Servers) -> None:
    _expect_closed(servers, "visitor")
    must(servers, "import", servers.path(EXPORT), "--from-line", SECOND_BATCH_LINE)
    ledgers.call(servers, "post visitor paid --of open")
    ledgers.expect_amounts(servers, "visitor", {"ada": (TRANSFERS - 100, 0)})


def finish_restore(servers: Servers) -> None:
    _expect_closed(servers, "restored")
    _restore(servers, "--missing-only")
    ledgers.settle(servers, "restored")
