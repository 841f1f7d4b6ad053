"""Journals, wide amounts and holds with steps at each end, which one binary writes and another must
read and settle."""

import json
from typing import Any

import cluster
from servers import Servers, must

TTL = "1000h"
COIN = 10**30  # needs more than 64 bits
PAYER, SHOP, ORDERS = "b/wallet", "z/shop", "z/order/"
HELD_COINS = (1, 2, 4)
PAYMENT = ("write", "--add", f"{PAYER} {-10 * COIN} min 0 wide must-exist note rent",
           "--add", f"{SHOP} {10 * COIN} wide escrow note rent", "--idempotency-key", "rent")


def _lines(servers: Servers, *command: Any) -> list[dict[str, Any]]:
    return [json.loads(line) for line in must(servers, *command, "--json").splitlines()]


def _reserve(servers: Servers, coins: int) -> str:
    hold, = _lines(servers, "hold", "reserve", TTL, "--give-back-ignores-bounds",
                   "--add", f"{PAYER} {-coins * COIN} min 0 wide note held",
                   "--on-confirm", f"add {SHOP} {coins * COIN} wide note paid",
                   "--on-release", f"insert {ORDERS}{coins} released",
                   "--on-lapse", f"insert {ORDERS}{coins} lapsed")
    return str(hold["id"])


def _facts(servers: Servers, holds: list[str]) -> list[dict[str, Any]]:
    """The entries of both journals, and the holds without their time."""
    found = [entry for key in (PAYER, SHOP)
             for entry in _lines(servers, "ledger", "counter-statement", key)[:-1]]
    for hold in holds:
        shown, = _lines(servers, "hold", "show", hold)
        found.append({name: shown[name] for name in
                      ("state", "give_back", "on_confirm", "on_release", "on_lapse")})
    return found


def includes(new: Any, old: Any) -> bool:
    """Objects may have gained fields."""
    if isinstance(old, dict):
        return all(name in new and includes(new[name], old[name]) for name in old)
    if isinstance(old, list):
        return len(new) == len(old) and all(map(includes, new, old))
    return bool(new == old)


def _expect_books(servers: Servers, coins: dict[str, int], orders: list[str]) -> None:
    """Each counter holds so many coins, and its journal accounts for all of them."""
    for key, count in coins.items():
        *entries, end = _lines(servers, "ledger", "counter-statement", key)
        sums = (must(servers, "get", key), end["closing"]["sum"],
                sum(int(entry["delta"]) for entry in entries))
        assert set(map(int, sums)) == {count * COIN}, (key, sums)
        assert not any(line["gap"] for line in (*entries, end["closing"])), (entries, end)
    found = [row["value"] for row in _lines(servers, "scan", "--prefix", ORDERS) if "value" in row]
    assert found == orders, found


def leave_open(servers: Servers) -> dict[str, Any]:
    """Of 100 coins, 10 are paid, and 7 are held. Returns what the other functions need."""
    must(servers, "write", "--add", f"{PAYER} {100 * COIN} wide note opening balance")
    must(servers, *PAYMENT, "--fingerprint", "10 coins")
    holds = [_reserve(servers, coins) for coins in HELD_COINS]
    return {"holds": holds, "facts": _facts(servers, holds)}


def expect_open(servers: Servers, opened: dict[str, Any]) -> None:
    assert _lines(servers, *PAYMENT, "--fingerprint", "10 coins")[0]["replayed"]
    _, out, _ = cluster.run([*PAYMENT, "--fingerprint", "another request", "--json",
                             "--router", servers.router_address])
    assert json.loads(out)["refusal"] == "mismatch", out
    facts = _facts(servers, opened["holds"])
    assert includes(facts, opened["facts"]), (facts, opened["facts"])
    balance, = _lines(servers, "ledger", "counter-balance", PAYER)
    assert balance["exact"] and int(balance["sum"]) == 83 * COIN, balance


def settle(servers: Servers, opened: dict[str, Any]) -> None:
    """One hold is released, one is confirmed in a write, and one is confirmed for 3 of its 4."""
    released, whole, part = opened["holds"]
    must(servers, "hold", "release", released)
    must(servers, "write", "--confirm", whole)
    must(servers, "hold", "confirm", part, "--keep-amount", 3 * COIN)
    _expect_books(servers, {PAYER: 85, SHOP: 15}, ["released"])


def expect_copied(servers: Servers) -> None:
    _expect_books(servers, {PAYER: 83, SHOP: 10}, [])


def expect_lapsed(servers: Servers) -> None:
    _expect_books(servers, {PAYER: 90, SHOP: 10}, ["lapsed"] * len(HELD_COINS))
