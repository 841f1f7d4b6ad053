"""What the tests of copied and archived history share."""

import sys
from typing import Any

import cluster

sys.path.insert(0, f"{cluster.ROOT}/clients/python")
import flotilla  # noqa: E402

__all__ = ["command", "content", "entries", "fill", "flotilla", "movements"]


def command(servers: Any, *words: Any, code: int = 0) -> str:
    """Runs a command that must exit with that code, and returns its standard error."""
    found, _, error = cluster.run([*words, "--router", servers.router_address], 180)
    assert found == code, f"{words} exited with {found}: {error}"
    return str(error)


def entries(db: flotilla.Client, key: str) -> list[flotilla.Entry]:
    page = db.statement(key, limit=1000)
    found = list(page.entries)
    while page.cursor:
        page = db.statement(key, limit=1000, cursor=page.cursor)
        found += page.entries
    return found


def content(found: list[flotilla.Entry]) -> list[tuple[Any, ...]]:
    """All but the origins."""
    return [(e.version, e.position, e.delta, e.sum, e.note, e.gap, e.rewritten) for e in found]


def fill(shop: flotilla.Ledger, purchases: int = 0) -> None:
    """Each kind of transfer. The pending transfer "open" stays so."""
    shop.open("world", "EUR", floor=None)
    shop.open("ada", "EUR")
    shop.open("bob", "EUR", ceiling=10**6)
    shop.transfer("fund", {"world": -10**5, "ada": 10**5})
    for name in "posted", "voided", "open":
        shop.authorize(name, {"ada": -20, "bob": 20}, expires_in=86400)
    shop.post("posting", "posted", {"ada": -15, "bob": 15})
    shop.void("voided")
    shop.reverse("refund", "posting", {"ada": 5, "bob": -5})
    buys = [flotilla.NewTransfer(f"buy-{n}", {"ada": -1, "bob": 1}) for n in range(purchases)]
    shop.batch([flotilla.NewTransfer("declined", {"bob": -10**7, "ada": 10**7}), *buys])


def movements(shop: flotilla.Ledger, account: str, **bounds: Any) -> list[tuple[Any, ...]]:
    """Of a statement that must be exact."""
    statement = shop.statement(account, with_pending=True, **bounds)
    found: list[tuple[Any, ...]] = [(e.version, e.transfer, e.kind, e.amount, e.posted, e.held)
                                    for e in statement]
    assert statement.exact
    return found
