# Code generated from ledger.proto by ./dev clients --generate. DO NOT EDIT.
"""The enums of a ledger, and their names by number."""

from typing import Any, Literal

# What an account can do.
AccountState = Literal[
    "open", "frozen", "closed", "importing"]
ACCOUNT_STATES: dict[int, Any] = {
    1: "open",
    # It can receive, but not pay.
    2: "frozen",
    # It does neither, for good.
    3: "closed",
    # It takes only imports, until it is sealed. It cannot return to this one.
    4: "importing",
}

# The kind of a transfer, or of an entry.
TransferKind = Literal[
    "transfer", "pending", "posting", "reversal"]
EntryKind = Literal[
    "transfer", "pending", "posting", "reversal", "void", "expiry", "opening"]
TRANSFER_KINDS: dict[int, Any] = {
    0: "transfer",
    # It sets its debits aside, until it is posted, voided or expires. With `of`, it is an
    # *adjustment* of that pending transfer: its legs are added to what remains of that, and its
    # timeout sets a new deadline.
    1: "pending",
    # It ends the pending transfer `of`, unless it says `keep_open`. Without legs it moves what
    # remains of that. Otherwise it may debit less and credit differently, among the same accounts.
    # The rest returns.
    2: "posting",
    # It moves back a part of the transfer `of`, or without legs all that is left. Its legs have the
    # opposite signs. `of` may also be a pending transfer, and then stands for its only posting.
    3: "reversal",
    # The entry of a pending transfer's void.
    4: "void",
    # The entry of a pending transfer's expiry.
    5: "expiry",
    # An entry that stands for those that were archived.
    6: "opening",
}

# Who chooses the amount of a leg.
LegChoice = Literal[
    "fixed", "up_to", "all", "rest"]
LEG_CHOICES: dict[int, Any] = {
    # The request does.
    0: "fixed",
    # It debits as much as is available above the floor, up to its amount, which is negative.
    1: "up_to",
    # It debits all that is available above the floor. It has no amount.
    2: "all",
    # It debits or credits what balances its currency. It has no amount. In a currency with an ALL,
    # it never debits: the transfer is declined for insufficient funds instead.
    3: "rest",
}

# What has become of a transfer.
TransferState = Literal[
    "posted", "declined", "pending", "voided", "expired"]
TRANSFER_STATES: dict[int, Any] = {
    1: "posted",
    2: "declined",
    3: "pending",
    4: "voided",
    5: "expired",
}

# The cause of a decline.
Cause = Literal[
    "no_account", "insufficient_funds", "over_ceiling", "frozen", "closed", "importing",
    "overflow", "no_transfer", "not_pending", "not_posted", "already_posted", "already_voided",
    "expired", "exceeds_original", "guard", "operation", "not_empty", "not_importing",
    "out_of_order", "withheld", "other"]
CAUSES: dict[int, Any] = {
    1: "no_account",
    # The available amount would fall below the floor.
    2: "insufficient_funds",
    # The posted amount would rise above the ceiling.
    3: "over_ceiling",
    4: "frozen",
    5: "closed",
    6: "importing",
    # A balance would reach 2^126.
    7: "overflow",
    # `of` names no transfer that was done.
    8: "no_transfer",
    # A posting or a void names a transfer of another kind.
    9: "not_pending",
    # A reversal names a pending transfer that has not been posted.
    10: "not_posted",
    11: "already_posted",
    12: "already_voided",
    13: "expired",
    # A posting debits more than is held, a reversal moves more than is left, or either names an
    # account that the original does not.
    14: "exceeds_original",
    # One of the transfer's guards does not hold.
    15: "guard",
    # One of the transfer's operations was refused.
    16: "operation",
    # An account cannot close while it has a balance or a held amount.
    17: "not_empty",
    # Of an import: the account is not importing.
    18: "not_importing",
    # Of an import: the account already has an entry with a later date.
    19: "out_of_order",
    # A repair has left it out. Of an import: this transfer is fine, but another was refused.
    20: "withheld",
}
