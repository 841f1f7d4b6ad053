"""Leases and holds that one binary opens, and another must find and settle."""

import json

import cluster
import journals
from servers import has, must

TTL = "1000h"
# Of the keys that stored.py writes. Even a repeat of such a write may make a shared lease.
REPEATED_TTL_MS = 1500 * 3600 * 1000
SEATS, TICKET = "a/seats", "z/ticket"
LEASED = ("a/leased", "z/leased")
PAYER, PAYEE, RECEIPT = "a/payer", "z/payee", "z/receipt"
STOCK, DELISTED = "b/stock", "b/delisted"
# Each key's times to live, put after put, and whether it outlives a year.
EXPIRING = {"e/brief": ([TTL], False), "e/shortened": (["20000h", TTL], False),
            "e/long": (["20000h"], True), "e/prolonged": ([TTL, "20000h"], True),
            "e/made-lasting": ([TTL, None], True)}


def _lines(servers, *command):
    return [json.loads(line) for line in must(servers, *command, "--json").splitlines()]


def _reserve(servers, seats):
    return _lines(servers, "hold", "reserve", TTL, "--add", f"{SEATS} -{seats} min 0",
                  "--request-id", f"hold-{seats}")[0]


def _listed(servers, lease):
    lines = [*_lines(servers, "lease", "list"), *_lines(servers, "lease", "show", lease),
             *_lines(servers, "hold", "list")]
    return [{name: line[name] for name in ("id", "ttl_ms", "give_back", "key") if name in line}
            for line in lines
            if not REPEATED_TTL_MS <= line.get("ttl_ms", 0) <= 1.01 * REPEATED_TTL_MS]


def _exit_code(servers, *command):
    return cluster.run([*command, "--router", servers.router_address])[0]


def _authorize(servers):
    """A hold with steps, under an idempotency key."""
    return _lines(servers, "hold", "reserve", TTL, "--add", f"{PAYER} -30 min 0",
                  "--on-confirm", f"add {PAYEE} 30", "--on-confirm", f"insert {RECEIPT} paid",
                  "--idempotency-key", "payment", "--result", "authorized")[0]


def _capture(servers, payment):
    must(servers, "hold", "confirm", payment, "--keep", f"{PAYER} -20",
         "--step-amount", f"{PAYEE} 20")
    values = [must(servers, "get", key).strip() for key in (PAYER, PAYEE, RECEIPT)]
    assert values == ["80", "20", "paid"], values


def _reserve_if_exists(servers):
    return _lines(servers, "hold", "reserve", TTL, "--add", f"{STOCK} -1 give-back-if-exists",
                  "--add", f"{DELISTED} -1 give-back-if-exists")[0]["id"]


def _release_if_exists(servers, hold):
    must(servers, "delete", DELISTED)
    must(servers, "hold", "release", hold)
    assert int(must(servers, "get", STOCK)) == 0 and _exit_code(servers, "get", DELISTED) == 1


def leave_expiring_keys(servers):
    for key, (ttls, _) in EXPIRING.items():
        for ttl in ttls:
            must(servers, "put", key, "alive", *(["--ttl", ttl] if ttl else []))


def expect_keys_a_year_older(servers):
    """Among them those of stored.py, if the release has written any."""
    lasting = {key for key, (_, lasts) in EXPIRING.items() if lasts}
    cluster.wait_until("the keys expire", lambda: all(
        _exit_code(servers, "get", key) == 1 for key in EXPIRING.keys() - lasting), 120, 0.2)
    cluster.wait_until("the keys of writes expire", lambda: not any(
        must(servers, "scan", "--prefix", f"{side}/expiring/") for side in "az"), 120, 0.2)
    for key in lasting:
        assert must(servers, "get", key).strip() == "alive"


def leave_open(servers):
    """Of 100 seats, 1 is sold, and 2 and 4 are held. Returns what the other functions need."""
    lease = must(servers, "lease", "grant", TTL).strip()
    for key in LEASED:
        must(servers, "put", key, "alive", "--lease", lease)
    must(servers, "put", "z/session", "ada", "--ttl", TTL)
    must(servers, "put", SEATS, 100)
    holds = [_reserve(servers, seats)["id"] for seats in (1, 2, 4)]
    must(servers, "hold", "confirm", holds[0])
    payment = None
    if has("hold", "extend"):
        must(servers, "put", PAYER, 100)
        payment = _authorize(servers)["id"]
        must(servers, "hold", "extend", payment, "2000h")
    books = journals.leave_open(servers) if has("ledger") else None
    if_exists = _reserve_if_exists(servers) if has("write", "[give-back-if-exists]") else None
    listed = _listed(servers, lease)
    assert {lease, *holds[1:]} <= {line.get("id") for line in listed}, listed
    return {"lease": lease, "holds": holds, "payment": payment, "journals": books, "listed": listed,
            "if_exists": if_exists}


def expect_open(servers, opened):
    listed = _listed(servers, opened["lease"])
    assert listed == opened["listed"], (listed, opened["listed"])
    must(servers, "lease", "keep-alive", opened["lease"], "--once")
    again = _reserve(servers, 2)
    assert again["replayed"] and again["id"] == opened["holds"][1], again
    assert int(must(servers, "get", SEATS)) == 93
    if opened.get("payment"):
        again = _authorize(servers)
        assert again["replayed"] and again["id"] == opened["payment"], again
        assert _lines(servers, "hold", "show", opened["holds"][0])[0]["state"] == "confirmed"
    if opened.get("journals"):
        journals.expect_open(servers, opened["journals"])


def settle(servers, opened):
    """Only the released hold gives its seats back, once, and the lease takes its keys along."""
    expect_open(servers, opened)
    if opened.get("payment"):
        _capture(servers, opened["payment"])
    if opened.get("journals"):
        journals.settle(servers, opened["journals"])
    if opened.get("if_exists"):
        _release_if_exists(servers, opened["if_exists"])
    _, confirmed, released = opened["holds"]
    must(servers, "hold", "confirm", confirmed, "--insert", f"{TICKET} paid")
    must(servers, "hold", "release", released)
    for hold in opened["holds"]:
        assert _exit_code(servers, "hold", "release", hold) in (0, 1)
    assert int(must(servers, "get", SEATS)) == 97
    assert must(servers, "get", TICKET).strip() == "paid"
    assert not _lines(servers, "hold", "list")
    must(servers, "lease", "revoke", opened["lease"])
    assert [_exit_code(servers, "get", key) for key in LEASED] == [1, 1]
