"""Judges a restore by what the clients heard before the disaster and after it."""
import collections
import dataclasses
from collections.abc import Iterator
from typing import NamedTuple

FINDINGS = ("lost", "doubled", "overbooked", "wrong")
Rows = dict[bytes, tuple[bytes, int]]  # the value and the version of each key
Findings = Iterator[tuple[str, str]]  # one of FINDINGS, and a sentence


class Answer(NamedTuple):
    version: int  # 0: refused
    replayed: bool = False


def exposure_key(issuer: bytes) -> bytes:
    return b"issuer/%s/exposure" % issuer


@dataclasses.dataclass
class Reservation:
    request_id: bytes
    issuers: list[bytes]
    amount: int
    first: Answer | None = None  # None: no answer came
    retry: Answer = Answer(0)

    def key(self) -> bytes:
        return b"issuer/%s/reservation/%s" % (self.issuers[0], self.request_id)

    def row(self, version: int) -> tuple[bytes, int]:
        return b"%d" % self.amount, version


def newest_acknowledged(ledger: list[Reservation]) -> int:
    return max((each.first.version for each in ledger if each.first), default=0)


def check_sums(ledger: list[Reservation], rows: Rows, limit: int) -> Findings:
    sums: collections.Counter[bytes] = collections.Counter()
    for each in ledger:
        for issuer in each.issuers:
            sums[exposure_key(issuer)] += each.amount if each.key() in rows else 0
    for key, total in sums.items():
        exposure = int(rows[key][0]) if key in rows else 0
        if exposure != total:
            yield "lost" if exposure < total else "doubled", f"{key!r} is {exposure}, not {total}"
        if exposure > limit:
            yield "overbooked", f"{key!r} is {exposure}"


def check_restored(each: Reservation, restored: Rows, moment: int) -> Findings:
    row = restored.get(each.key())
    if each.first and 0 < each.first.version <= moment and row != each.row(each.first.version):
        yield "lost", f"{each} was not restored"
    if row and each.first and not each.first.version:
        yield "doubled", f"{each} was refused, and is restored"
    if row and row[1] > moment:
        yield "wrong", f"{each} is from after the moment, and is restored"


def check_retry(each: Reservation, restored: Rows, final: Rows, newest: int) -> Findings:
    key, version = each.key(), each.retry.version
    if key in restored and each.retry != Answer(restored[key][1], replayed=True):
        yield "doubled", f"{each} was restored, and its retry was not recognized"
    elif version and final.get(key) != each.row(version):
        yield "lost", f"{each} is done, and is not there"
    elif not version and key in final:
        yield "doubled", f"{each} is refused, and is there"
    elif key not in restored and 0 < version <= newest:
        yield "wrong", f"{each} has a version from before the disaster"


def judge(ledger: list[Reservation], moment: int, restored: Rows, final: Rows,
          limit: int) -> Findings:
    """`restored` are the rows before any retry, `final` those after all."""
    newest = newest_acknowledged(ledger)
    for each in ledger:
        yield from check_restored(each, restored, moment)
        yield from check_retry(each, restored, final, newest)
    yield from check_sums(ledger, restored, limit)
    yield from check_sums(ledger, final, limit)
