"""Accounts for every seat of a sale: what buyers were told, against what is stored. No I/O."""

import dataclasses
from collections.abc import Iterator, Mapping, Sequence

FINDINGS = ("lost", "doubled", "overbooked", "wrong")


@dataclasses.dataclass
class Buyer:
    number: int
    wants: int  # seats
    plan: str
    hold: int = 0  # 0: the show was sold out
    paid: int = 0  # seats, as the confirmation's answer said
    state: str = ""  # of the hold in the end


def judge(buyers: Sequence[Buyer], tickets: Mapping[int, Sequence[int]], seats: int,
          left: int) -> Iterator[tuple[str, str]]:
    """`tickets` has the seats of each ticket, by buyer. Yields each finding's kind and text."""
    for buyer in buyers:
        held = list(tickets.get(buyer.number, ()))
        if buyer.paid and not held:
            yield "lost", f"{buyer} has no ticket"
        elif held != ([buyer.paid] if buyer.paid else []):
            yield "doubled", f"{buyer} has the tickets {held}"
        ends = ("confirmed",) if buyer.paid else ("released", "lapsed")
        if buyer.hold and buyer.state not in ends:
            yield "wrong", f"{buyer} has ended in another way than it was told"
    sold = sum(sum(held) for held in tickets.values())
    if left < 0 or sold > seats:
        yield "overbooked", f"{sold} of {seats} seats are sold, and {left} left"
    elif sold + left != seats:
        yield ("lost" if sold + left < seats else "doubled",
               f"{sold} seats are sold and {left} left, of {seats}")
