"""Legs whose amounts the ledger chooses."""

import dataclasses
from collections.abc import Mapping

from ._ledger_enums import LegChoice


@dataclasses.dataclass(frozen=True, slots=True)
class Chosen:
    """It stands in place of a leg's amount: `up_to(n)`, `ALL` or `REST`."""

    choice: LegChoice
    limit: int = 0


def up_to(limit: int) -> Chosen:
    """Debits as much as is available, and at most `limit`, which has no sign."""
    return Chosen("up_to", limit)


ALL = Chosen("all")
"""Debits all that is available above the account's floor."""
REST = Chosen("rest")
"""Debits or credits what balances its currency. Beside `ALL`, it never debits."""

NewLegs = Mapping[str, int | Chosen]
"""Legs, some of whose amounts the ledger may choose. It takes those debits in the order given."""
