"""What the operator does in place of repeating a command that was killed."""

import random
from collections.abc import Callable
from typing import Protocol

from messages import Message, Words
from orders import LEDGER, SELLER
from rules import Rule
from sites import Pair, Site

REFUSED = 1
COPIERS = {"restore", "import", "ledger go-back", "ledger drop", "ledger discard"}
RESUME = "ledger", "resume"


class Runner(Protocol):
    def __call__(self, *words: object, at: Site | None) -> Message: ...


def ledger_of(words: Words) -> str | None:
    """The ledger that a command works on."""
    if words[0] == "ledger":
        return words[2]
    if "--into" in words:
        return words[words.index("--into") + 1].removeprefix("@ledger:").rstrip("/")
    copies = words[0] == "import" or (words[0] == "restore" and "--prefix" in words)
    return LEDGER if copies else None


def choose_errand(draw: random.Random, pair: Pair, ledger: str) -> Words:
    """Something else to do with the ledger, or nothing. None of these consents to a loss."""
    pair.backed_up()  # an older moment could undo a discard, as the manual says
    errands: list[tuple[object, ...]] = [
        (), (), (*RESUME, ledger), ("ledger", "redact", ledger, SELLER, "--timeout-ms", 1000),
        ("ledger", "go-back", ledger, "--to", pair.now(), "--save", pair.new_path("saved")),
        ("restore", "--from", pair.backup.url, "--prefix", f"@ledger:{ledger}/", "--overwrite")]
    return tuple(map(str, draw.choice(errands)))


def marker_of(site: Site, ledger: str) -> bytes | None:
    row = site.db.get(f"@ledger:{ledger}/")
    return row.value if row else None


def has_marked(site: Site, words: Words, draw: random.Random) -> Callable[[], bool]:
    """Holds once the command has closed its ledger, or else once it changes the books."""
    ledger = ledger_of(words) or LEDGER
    found, passed = marker_of(site, ledger), draw.choice([(), (b"pausing", b"preparing")])

    def holds() -> bool:
        marker = marker_of(site, ledger)
        return marker is not None and marker != found and not marker.startswith(passed)
    return holds


def await_alarm(once: Runner, site: Site, ledger: str) -> list[Words]:
    """A ledger that stays closed must fail the status, unless it is only paused on purpose.
    Returns the advice for that ledger."""
    advice: list[Words] = []

    def is_open_or_reported() -> bool:
        marker = marker_of(site, ledger)
        if not marker or marker.startswith(b"paused"):
            return True
        status = once("admin", "status", "--check", at=site)
        if status.code != REFUSED or not status.names_ledger(ledger):
            return False
        advice.extend(words for words in status.advice() if ledger in words)
        return True
    Rule.TRUTH.eventually(f"the status fails, since a dead command keeps {ledger} closed",
                          is_open_or_reported, 2)
    return advice
