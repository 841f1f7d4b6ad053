"""What commands leave on record from cluster version 10, and another binary must honour: a ledger's
drop, its repair, a torn ledger, an unfinished import, and an unfinished restore of plain keys."""

import datetime
import json
import pathlib
from typing import Any

import cluster
import copies
import ledgers
from cards import fund
from ledger_rows import prove
from ledgers import call
from lock_wait import locked
from servers import Servers, address_for, has, must

KEYS = 1001  # a restore needs two writes for them
SOURCE, DESTINATION = "in/", "out/"
DAYS = 20
GIRO = "--currency", "EUR", "--account", "giro", "--counter-account", "world"
MISTAKE = "transfer mended mistake ada=-2.00 bank=2.00"
LAST_PAYMENT = "transfer gone last ada=-1.00 bank=1.00"


def exist() -> bool:
    return bool(has("ledger", "pause", "--[no-]torn"))


def _restore(servers: Servers, prefix: str, *options: Any) -> list[Any]:
    plain, _ = copies.backups_of(servers)
    return ["restore", "--from", plain.url, "--prefix", prefix, *options]


def _refusal(servers: Servers, *command: Any) -> str:
    code, out, error = cluster.run([*command, *address_for(servers, command)], 120)
    assert code != 0, (command, out, error)
    return " ".join(str(out + error).split())


def _statement_file(servers: Servers) -> pathlib.Path:
    path = pathlib.Path(servers.path("giro.csv"))
    path.write_text("date,amount\n" + "".join(
        f"{datetime.date(2024, 1, 1 + day)},1.00\n" for day in range(DAYS)))
    return path


def book(servers: Servers) -> str:
    """The backups get all of this. Returns a version before the mistake."""
    for ledger in "gone", "mended", "torn", "unfinished":
        fund(servers, ledger)
    sound = str(prove(servers, "mended")["version"])
    call(servers, MISTAKE)
    rows = pathlib.Path(servers.path("rows.jsonl"))
    rows.write_text("".join(json.dumps({"key": f"{SOURCE}{number:04}", "value": "v"}) + "\n"
                            for number in range(KEYS)))
    must(servers, "import", rows)
    return sound


def _stop_an_import(servers: Servers) -> None:
    """Its first batch waits for a lock until the time is up."""
    with locked(servers.router_address, "@ledger:unfinished/a:giro/available"):
        _refusal(servers, "ledger", "import", "unfinished", _statement_file(servers), *GIRO)


def _stop_a_restore(servers: Servers) -> None:
    command = _restore(servers, SOURCE, "--into", DESTINATION)
    with locked(servers.router_address, f"{DESTINATION}{KEYS - 1}"):
        restore = cluster.Process("restore", servers.directory,
                                  [*command, *address_for(servers, command)]).launch()
        cluster.wait_until("it writes", lambda: must(servers, "scan", "--prefix", DESTINATION), 120)
        restore.kill()


def leave(servers: Servers, sound: str) -> str:
    """This follows the last copy, so the backups lack a payment, and have the mistake. Returns the
    last moment of the dropped ledger."""
    call(servers, LAST_PAYMENT)
    whole = str(prove(servers, "gone")["version"])
    call(servers, "drop gone --yes")
    call(servers, "go-back mended --leave-out mistake", "--to", sound,
         "--save", servers.path("saved-mended"))
    call(servers, "pause torn --torn")
    _stop_an_import(servers)
    _stop_a_restore(servers)
    return whole


def expect_drop(servers: Servers, whole: str) -> None:
    call(servers, "pause gone --deleted")
    assert "drop" in _refusal(servers, *_restore(servers, "@ledger:gone/", "--missing-only"))
    call(servers, "go-back gone", "--to", whole, "--save", servers.path("saved-gone"))
    call(servers, "resume gone")
    assert call(servers, LAST_PAYMENT)[0]["replayed"]


def expect_repair(servers: Servers) -> None:
    assert "left out" in _refusal(servers, *_restore(servers, "@ledger:mended/", "--overwrite"))
    ledgers.expect_amounts(servers, "mended", {"ada": (1000, 0)})


def expect_torn(servers: Servers) -> None:
    assert "recovery" in _refusal(servers, "ledger", "resume", "torn")
    call(servers, "resume torn --accept-damage")


def finish_import(servers: Servers) -> None:
    cluster.wait_until("a seal is refused", lambda: "is not complete" in _refusal(
        servers, "ledger", "seal", "unfinished", "giro", "--timeout-ms", 1000), 120)
    call(servers, "import unfinished --seal", _statement_file(servers), *GIRO)
    ledgers.expect_amounts(servers, "unfinished", {"giro": (100 * DAYS, 0)})


def finish_restore(servers: Servers) -> None:
    """Without its record, the restore would refuse a destination that has keys."""
    must(servers, *_restore(servers, SOURCE, "--into", DESTINATION))
    assert int(must(servers, "count", "--prefix", DESTINATION)) == KEYS
