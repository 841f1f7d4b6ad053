"""Ledgers of cluster version 9, which one binary writes and another must continue: one with changed
authorizations, a repaired one, a dropped one, a paused one, and one whose drop has stopped."""

import json

import cluster
import ledgers
from journals import includes
from ledger_rows import prove
from ledgers import Line, call
from servers import Servers, has, lines_of, must

# Commands of `flotilla ledger`, as in ledgers.py. Ada is left with 30.00 and 15.00 held.
BOOKINGS = lines_of("""
    open cards bank EUR --floor none; open cards ada EUR --data Ada --change-id opening
    open cards hotel EUR; open cards promo EUR; open cards bob EUR --data Bob
    transfer cards top-up bank=-515.00 ada=500.00 promo=5.00 bob=10.00 --data Bob's
    authorize cards stay ada=-100.00 hotel=100.00 --expires-in 1000h
    adjust cards night --of stay ada=-50.00 hotel=50.00 --expires-in 20000h
    post cards room --of stay ada=-120.00 hotel=120.00 --keep-open
    authorize cards car ada=-40.00 hotel=40.00 --expires-in 1000h
    adjust cards smaller --of car ada=15.00 hotel=-15.00
    post cards fuel --of car ada=-10.00 hotel=10.00 --keep-open
    authorize cards meal ada=-20.00 hotel=20.00
    post cards tip --of meal ada=-22.00 hotel=22.00 --may-exceed
    transfer cards order promo=up-to:8.00 ada=rest hotel=8.00
    freeze cards promo --change-id freezing; unfreeze cards promo --change-id thawing
    transfer cards offline promo=-1.00 hotel=1.00 --forced
    redact cards bob --change-id redaction""")
REPEATS = [line for line in BOOKINGS if line.startswith(("transfer", "adjust", "post", "freeze"))]
REPORTS = lines_of("""
    show cards stay; show cards car; show cards night; show cards tip; show cards order
    show cards offline; show cards top-up; changes cards promo; changes cards bob""")
REPAIR_REPORTS = lines_of("""
    show repaired fund; show repaired kept; show repaired forged; changes repaired ada""")
PAUSED, HALF_DROPPED = "@ledger:paused/", "@ledger:half-dropped/"


def exist() -> bool:
    return bool(has("ledger", "adjust"))


def fund(servers: Servers, ledger: str) -> Line:
    call(servers, f"open {ledger} bank EUR --floor none")
    call(servers, f"open {ledger} ada EUR")
    return call(servers, f"transfer {ledger} fund bank=-10.00 ada=10.00")[0]


def book(servers: Servers) -> None:
    """This precedes the backups' full copies, so their increments have the repair and the drop."""
    for line in BOOKINGS:
        call(servers, line)
    for ledger in "repaired", "dropped", "paused":
        fund(servers, ledger)


def _repair(servers: Servers) -> None:
    sound = prove(servers, "repaired")["version"]
    call(servers, "transfer repaired kept ada=-1.00 bank=1.00")
    call(servers, "transfer repaired forged ada=-2.00 bank=2.00")
    call(servers, "update repaired ada --floor -3.00")
    must(servers, "put", "@ledger:repaired/a:ada/available", 99999, "--may-damage-ledgers")
    call(servers, "go-back repaired --leave-out forged", "--to", sound,
         "--save", servers.path("saved"))


def leave_open(servers: Servers) -> Line:
    """Returns what `expect_open` needs."""
    _repair(servers)
    call(servers, "drop dropped --yes")
    call(servers, "pause paused")
    now = prove(servers, "cards")["version"]
    questions = [*REPEATS, *REPORTS, *REPAIR_REPORTS, f"trial-balance cards --at {now}",
                 f"transfers cards --with-pending --until {now}",
                 f"entries cards ada --with-pending --with-transfers --until {now}",
                 f"entries repaired ada --until {now}"]
    return {line: ledgers.answer(servers, line) for line in questions}


def stop_a_drop(servers: Servers) -> None:
    """Nothing stops a drop at a chosen row, so this makes its first writes."""
    fund(servers, "half-dropped")
    call(servers, "pause half-dropped")
    whole = json.loads(must(servers, "get", HALF_DROPPED, "--json"))["version"]
    must(servers, "put", HALF_DROPPED, f"drop {0:016x} {int(whole):016x}", "--may-damage-ledgers")
    must(servers, "delete-span", "--prefix", f"{HALF_DROPPED}t:", "--may-damage-ledgers")


def expect_open(servers: Servers, opened: Line) -> None:
    for line, old in opened.items():
        new = ledgers.answer(servers, line)
        assert includes(new, ledgers.without_aliases(old)), (line, new, old)


def _expect_paused(servers: Servers, ledger: str) -> None:
    code, _, error = cluster.run(["ledger", "transfer", ledger, "early", "ada=-1.00", "bank=1.00",
                                  "--timeout-ms", 500, "--router", servers.router_address])
    assert code in (3, 4), error


def _expect_begun_anew(servers: Servers, ledger: str) -> None:
    assert not must(servers, "scan", "--prefix", f"@ledger:{ledger}/")
    assert not fund(servers, ledger)["replayed"]
    ledgers.expect_amounts(servers, ledger, {"ada": (1000, 0)})


def finish_drop(servers: Servers) -> None:
    _expect_paused(servers, "half-dropped")
    code, _, error = cluster.run(["ledger", "resume", "half-dropped",
                                  "--router", servers.router_address])
    assert code == 1, error
    call(servers, "drop half-dropped --yes")
    _expect_begun_anew(servers, "half-dropped")


def _settle_authorizations(servers: Servers) -> None:
    ledgers.expect_amounts(servers, "cards", {"ada": (34500, 4500), "promo": (-100, 0)})
    assert all(call(servers, line)[0]["replayed"] for line in REPEATS)
    assert call(servers, "account cards promo")[0]["state"] == "open"
    call(servers, "post cards too-much --of stay ada=-30.01 hotel=30.01", code=1)
    call(servers, "post cards dinner --of stay")
    call(servers, "void cards car")
    call(servers, "reverse cards refund --of fuel")
    ledgers.expect_amounts(servers, "cards", {"ada": (32500, 0), "hotel": (18100, 0)})


def _continue_repaired(servers: Servers) -> None:
    assert call(servers, "transfer repaired kept ada=-1.00 bank=1.00")[0]["replayed"]
    forged, = call(servers, "transfer repaired forged ada=-2.00 bank=2.00", code=1)
    assert forged["decline"]["cause"] == "withheld", forged
    call(servers, "transfer repaired all ada=all bank=rest")
    ledgers.expect_amounts(servers, "repaired", {"ada": (-300, 0)})


def settle(servers: Servers, imported: bool = False) -> None:
    """An import opens the copy of a paused ledger."""
    _settle_authorizations(servers)
    _continue_repaired(servers)
    _expect_begun_anew(servers, "dropped")
    if not imported:
        _expect_paused(servers, "paused")
        call(servers, "resume paused")
    call(servers, "transfer paused late ada=-1.00 bank=1.00")


def expect_a_year_older(servers: Servers) -> None:
    """Only the authorization that was extended is still open."""
    cluster.wait_until("the other one expires", lambda: call(
        servers, "show cards car")[0]["state"] == "expired", 120, 0.2)
    ledgers.expect_amounts(servers, "cards", {"ada": (34500, 3000)})
