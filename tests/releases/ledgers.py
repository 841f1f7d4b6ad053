"""A ledger with every kind of row (ledger/keys.h), which one binary writes and another must read
and continue."""

import json
import pathlib
import re
from typing import Any

import cluster
from journals import includes
from ledger_rows import prove
from servers import Servers, has, lines_of, must

Line = dict[str, Any]

ARCHIVE = "ledger-archive"
HISTORY = ("id,date,from,to,amount,data\n"
           "past-1,2023-11-30,old-bank,old-ada,50.00,salary\n"
           "past-2,2024-01-15,old-ada,old-seller,12.50,\n")
# Commands of `flotilla ledger`, in which "_" stands for a blank and HISTORY for a file of it.
BOOKINGS = lines_of("""
    open shop bank EUR --floor none; open shop ada EUR --data Ada; open shop seller EUR
    open shop fees/5% EUR --ceiling 100.00; open shop frozen EUR; open shop closed EUR
    open shop mint WEI --decimals 18 --floor none; open shop wallet WEI --decimals 18
    update shop ada --floor -5.00; freeze shop frozen; close shop closed
    import shop HISTORY --currency EUR --outside old-bank; seal shop old-seller
    transfer shop deposit bank=-101.00 ada=100.00 frozen=1.00
    transfer shop wide mint=-1000000000000.5 wallet=1000000000000.5
    transfer shop order ada=-10.00 seller=9.70 fees/5%=0.30 --data book --insert z/bought_paid
    reverse shop refund --of order ada=2.00 seller=-2.00
    authorize shop ride ada=-30.00 seller=30.00 fees/5%=0 --expires-in 1000h
    post shop fare --of ride ada=-24.00 seller=22.00 fees/5%=2.00
    authorize shop voided ada=-3.00 seller=3.00; void shop voided
    authorize shop expired ada=-5.00 seller=5.00 --expires-in 1ms
    authorize shop dated ada=-8.00 seller=8.00 --expires-in 1000h
    authorize shop undated ada=-4.00 seller=4.00""")
REFUSALS = lines_of("""
    transfer shop too-much ada=-900.00 seller=900.00
    transfer shop guarded ada=-1.00 seller=1.00 --guard absent_z/bought
    transfer shop doubled ada=-1.00 seller=1.00 --insert z/bought_again
    transfer shop order ada=-1.00 seller=1.00; post shop too-late --of voided; void shop ride""")
REPEATS = [line for line in BOOKINGS + REFUSALS
           if line.startswith(("transfer", "authorize", "post", "void", "reverse"))]
LOOK_UPS = [f"show shop {transfer}" for transfer in (
    "past-1", "wide", "order", "refund", "ride", "fare", "voided", "expired", "dated", "undated",
    "too-much", "guarded")]
ACCOUNTS = ("bank", "ada", "fees/5%", "frozen", "closed", "wallet", "old-ada", "old-seller")
# Each of these must match the key and the value of a row, with a blank between them.
ROWS = (r"a:[^/]+/ .* open -500 none", r"a:[^/]+/ .* frozen", r"a:[^/]+/ .* closed",
        r"a:[^/]+/ .* importing", r"a:fees%2F5%25/posted ", r"a:ada/available ", r"a:ada/held ",
        r"a:ada/available\0", r"a:ada/held\0", r"a:ada/pending/", r"d:ada Ada", r"e:\w+:\w+ dated",
        r"t:\w+/ ", r"t:\w+/end ", r"t:\w+/reversed/", r"t:\w+/reversed_by/",
        r"a:seller/ .* counting", r"a:ada/available\0j\w+ opening ", r"a:ada/held\0jf{20} ",
        r"a:old-ada/available\0j\w+ imported ")


def exist() -> bool:
    return bool(has("ledger", "authorize"))


def history_file(servers: Servers) -> str:
    path = pathlib.Path(servers.path("history.csv"))
    path.write_text(HISTORY)
    return str(path)


def answer(servers: Servers, line: str, *options: Any) -> Line:
    """The exit code and the JSON, without the sentences for people."""
    words = [history_file(servers) if word == "HISTORY" else word.replace("_", " ")
             for word in line.split()]
    code, out, err = cluster.run(["ledger", *words, *options, "--json", "--timeout-ms",
                                  cluster.PATIENCE_MS, "--router", servers.router_address])
    assert code in (0, 1), f"{line} exited with {code}: {err}"
    return {"code": code, "lines": [
        {name: value for name, value in json.loads(text).items() if name != "text"}
        for text in out.splitlines()]}


def call(servers: Servers, line: str, *options: Any, code: int = 0) -> list[Line]:
    found = answer(servers, line, *options)
    assert found["code"] == code, (line, found)
    return list(found["lines"])


def without_aliases(old: Any) -> Any:
    """What the shell of a release up to 0.7.0 has printed, less its second names."""
    if isinstance(old, list):
        return [without_aliases(each) for each in old]
    if not isinstance(old, dict):
        return old
    found = {name: without_aliases(value) for name, value in old.items()}
    if "kind" in found and "version" in found:  # a transfer, or an entry
        found.setdefault("at", found["version"])
        del found["version"]
        found.pop("expires", None)
        if found.get("transfer") == "":
            del found["transfer"]
    return found


def _line_without_aliases(old: Line) -> Line:
    """Likewise of a feed."""
    aliases = {"account": ["account"], "transfer": ["transfer", "declined", "cause", "account"]}
    found = {name: value for name, value in old.items() if name not in aliases.get(old["type"], [])}
    if old["type"] in aliases and old["type"] in old:
        found.setdefault("id", old[old["type"]])
    return found


def _feed(servers: Servers, name: str) -> list[Line]:
    out = must(servers, "feed", "run", name, "--ledger", "shop", "--to", "-", "--once")
    return sorted((line for line in map(json.loads, out.splitlines()) if "version" in line),
                  key=lambda line: (line["version"], line.get("key") or line["key_hex"]))


def _movements(servers: Servers) -> list[list[str]]:
    """Of the account that is archived. They count as imported once they are back."""
    return [[entry.get(name, "") for name in ("at", "transfer", "kind", "amount", "available")]
            for entry in call(servers, "entries shop ada --with-pending")[:-1]]


def wait_expired(servers: Servers, transfer: str) -> None:
    cluster.wait_until(f"the transfer '{transfer}' expires", lambda: call(
        servers, f"show shop {transfer}")[0]["state"] == "expired", 120, 0.2)


def archive(servers: Servers, account: str) -> None:
    """Up to a moment at which Ada has an amount held."""
    must(servers, "ledger", "archive", "shop", "--account", account, "--to", servers.path(ARCHIVE),
         "--until", call(servers, "show shop ride")[0]["at"])


def book(servers: Servers) -> None:
    """The feed `books` stays before all of it. Its twin will tell what it has to deliver."""
    for name in "books", "twin":
        _feed(servers, name)
    for line in BOOKINGS:
        call(servers, line)
    for line in REFUSALS:
        call(servers, line, code=1)


def leave_open(servers: Servers) -> Line:
    """Returns what the other functions need. A stored cluster's clock moves only when placement
    restarts, which it must have done since `book`."""
    wait_expired(servers, "expired")
    servers.admin("role", "grant", "clerk", "ledger", "@ledger:shop/")
    # An update that sets a ceiling leaves these terms if it stops after its first write.
    must(servers, "put", "@ledger:shop/a:seller/", "EUR 2 open 0 counting", "--may-damage-ledgers")
    movements = _movements(servers)
    archive(servers, "ada")
    now = prove(servers, "shop")["version"]
    questions = [*REPEATS, *LOOK_UPS, "pending shop ada",
                 *(f"account shop {account} --at {now}" for account in ACCOUNTS),
                 *(f"entries shop {account} --with-pending --until {now}" for account in ACCOUNTS)]
    return {"movements": movements, "feed": _feed(servers, "twin"),
            "answers": {line: answer(servers, line) for line in questions}}


def expect_every_kind(rows: list[list[Any]]) -> None:
    texts = [bytes.fromhex(f"{key}20{value}").decode("latin-1") for key, value, _ in rows]
    for pattern in ROWS:
        assert any(re.match(f"@ledger:shop/{pattern}", text) for text in texts), pattern


def expect_open(servers: Servers, opened: Line) -> None:
    """Figures that are not exact are printed only on request."""
    for line, old in opened["answers"].items():
        is_exact = all(each.get("exact", True) for each in old["lines"])
        new = answer(servers, line, *([] if is_exact else ["--allow-inexact"]))
        assert includes(new, without_aliases(old)), (line, new, old)


def expect_fed(servers: Servers, opened: Line) -> None:
    delivered = _feed(servers, "books")
    types = {line["type"] for line in delivered} - {"change"}  # 0.5.0 has written none
    assert types == {"account", "transfer", "entry", "opening"}
    old = [_line_without_aliases(line) for line in opened["feed"]]
    assert includes(delivered, old), (delivered, old)


def expect_unarchived(servers: Servers, opened: Line) -> None:
    assert prove(servers, "shop")["opening_entries"] > 0
    for file in pathlib.Path(servers.path(ARCHIVE)).glob("*.jsonl"):
        must(servers, "import", file)
    assert _movements(servers) == opened["movements"], _movements(servers)
    assert prove(servers, "shop")["opening_entries"] == 0


def expect_amounts(servers: Servers, ledger: str, amounts: dict[str, tuple[int, int]]) -> None:
    """The ledger is sound, and these accounts have these posted and held amounts."""
    found = {each["id"]: (int(each["posted"]), int(each["held"]))
             for each in call(servers, f"accounts {ledger}")}
    assert amounts.items() <= found.items(), found
    prove(servers, ledger)


def settle(servers: Servers, ledger: str = "shop") -> None:
    """Ends the pending transfers, refunds the rest of the order, and finishes the import."""
    assert call(servers, f"transfer {ledger} deposit bank=-101.00 ada=100.00 frozen=1.00"
                )[0]["replayed"]
    for cause, legs in (("frozen", "frozen=-1.00 bank=1.00"), ("closed", "bank=-1.00 closed=1.00"),
                        ("over_ceiling", "bank=-97.71 fees/5%=97.71")):
        declined, = call(servers, f"transfer {ledger} {cause} {legs}", code=1)
        assert declined["decline"]["cause"] == cause, declined
    assert call(servers, f"account {ledger} old-ada", code=1)[0]["state"] == "importing"
    call(servers, f"post {ledger} captured --of dated ada=-6.00 seller=6.00")
    call(servers, f"void {ledger} undated")
    call(servers, f"reverse {ledger} rest --of order")
    call(servers, f"update {ledger} seller --ceiling 28.00")
    longer = pathlib.Path(servers.path("longer.csv"))
    longer.write_text(HISTORY + "past-3,2024-02-01,old-bank,old-ada,5.00,\n")
    report, = call(servers, f"import {ledger} --currency EUR --seal", longer)
    assert includes(report, {"replayed": 2, "imported": 1, "importing": 0}), report
    call(servers, f"transfer {ledger} live old-ada=-1.00 bank=1.00")
    expect_amounts(servers, ledger, {"ada": (7000, 0), "seller": (2800, 0), "fees/5%": (200, 0),
                                     "old-ada": (4150, 0)})
