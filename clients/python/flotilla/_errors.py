"""The three ways in which a call can fail: Refused, NotDone and Unknown."""

from typing import TYPE_CHECKING, Literal

from ._ledger_enums import Cause

if TYPE_CHECKING:
    from ._ledger_values import Transfer

HoldState = Literal["open", "confirmed", "released", "lapsed", "give_back_refused", "unknown"]


class Error(Exception):
    """Any failure. It includes Unknown, so it does not mean that nothing was written."""


class Refused(Error):
    """The write was not applied, and never will be under its request id or idempotency key.

    `reason` is "guard", "exists", "bound", "not_a_number", "overflow", "request_id_reused", "work",
    "too_old", "missing", "journal_keys", "journal_bound", "mismatch", "hold_ended" for a hold that
    a write or a transaction was to end, or "ended" for a lease or a call on a hold. After "bound",
    `number` is what the key of a write holds. A call on a hold tells its `state`, if that is known,
    and `steps_skipped` as in HoldStatus. `replayed` and `steps_differed` are as in Written; if the
    steps differed, there is no `key`.

    A repeated reservation is refused as "ended" if its hold is neither open nor confirmed. Then
    `hold` is that hold's id, and the first attempt's operations stay, except for its adds."""

    hold: int | None = None

    def __init__(self, text: str, reason: str = "", key: bytes | None = None,
                 number: int | None = None) -> None:
        super().__init__(text)
        self.reason, self.key, self.number = reason, key, number
        self.state: HoldState | None = None
        self.replayed = self.steps_differed = self.steps_skipped = False


class Declined(Refused):
    """A ledger has declined the call for a `cause`, which may lie with an `account`. Nothing has
    moved. A transfer's id keeps this outcome, so another try needs a new one.

    After the causes "guard" and "operation", `reason` and `key` are as in Refused. Otherwise
    `reason` is "declined"."""

    def __init__(self, text: str, cause: Cause = "other", account: str | None = None) -> None:
        super().__init__(text, "declined")
        self.cause, self.account = cause, account


class Mismatch(Refused):
    """The id of a ledger's account or transfer belongs to other content, which stands. If that
    was done and this is the same payment, a new id would pay it twice.

    `first` is that transfer, as it was decided. An account and an import have none."""

    first: "Transfer | None" = None

    def __init__(self, text: str) -> None:
        super().__init__(text, "mismatch")


class Unknown(Error):
    """The write may have been applied, or may still be. Repeat the call with `idempotency_key` and
    `scope` if it had them, and otherwise with `request_id`. Or give this error to `outcome`, which
    asks at the key `anchor`. Repeat a ledger's call with the same id."""

    def __init__(self, text: str, request_id: bytes | None = None,
                 idempotency_key: bytes | None = None) -> None:
        super().__init__(text)
        self.request_id, self.idempotency_key = request_id, idempotency_key
        self.anchor: bytes | None = None
        self.scope: bytes | None = None


class Incomplete(Unknown):
    """A bulk put has stopped, for the reason in `__cause__`. Its first `written` rows are written,
    and later ones may be. Put the rest again."""

    def __init__(self, text: str, written: int = 0) -> None:
        super().__init__(text)
        self.written = written


class NotDone(Error):
    """This call changed nothing. An earlier call with the same request id or key may have."""


class Unavailable(NotDone):
    """The cluster did not serve the call in time."""


class Conflict(NotDone):
    """Other clients kept changing what a transaction read, or kept a lock, until time ran out.

    Of a transaction, `key` is the one that was written, or whose lock it did not get."""

    key: bytes | None = None


class Denied(NotDone):
    """The login has failed, or a permission is missing."""


class Invalid(NotDone, ValueError):
    """The call is malformed or exceeds a limit."""


class Standby(Invalid):
    """The cluster is a standby, which takes no writes. Repeat the call at the primary, where an
    earlier one may have been done."""


class Ended(Invalid):
    """An operator has ended the transaction, the wait for a lock, the watch or the scan. With
    `idle`, the cluster has ended a transaction that kept its locks while idle for too long."""

    def __init__(self, text: str, idle: bool = False) -> None:
        super().__init__(text)
        self.idle = idle


class NotFound(NotDone):
    """The ledger has no such account or transfer."""


class Damaged(NotDone):
    """A raw write has damaged the ledger's rows. Run `flotilla ledger check`."""


class Inexact(NotDone):
    """The figures of that moment are not known for certain. `allow_inexact=True` returns them."""


class Compacted(NotDone):
    """The history that a watch needs is gone. Scan the keys, and watch after the scan's version."""


class HistoryBroken(Compacted):
    """A restore or an unsafe recovery may have undone events that the watch has reported."""


def quoted(data: bytes) -> str:
    """As text if it is UTF-8. Either way without control characters, and fit to paste."""
    try:
        return repr(data.decode())
    except UnicodeDecodeError:
        return repr(data)


def for_the_shell(request_id: bytes) -> str:
    """A shell would not undo the escapes of `quoted`, and so would ask about another id."""
    is_plain = quoted(request_id)[1:-1].encode() == request_id
    return "" if is_plain else f" (for flotilla txn: --request-id-hex {request_id.hex()})"


def unknown(why: object, request_id: bytes | None, idempotency_key: bytes = b"",
            anchor: bytes | None = None, scope: bytes = b"") -> Unknown:
    how = f" with request_id={quoted(request_id)}{for_the_shell(request_id)}" if request_id else ""
    if idempotency_key:
        how = f" with idempotency_key={quoted(idempotency_key)}"
    if scope:
        how += f" and scope={quoted(scope)}"
    error = Unknown(f"the outcome is unknown; repeat the call{how}: {why}", request_id or None,
                    idempotency_key or None)
    error.anchor = None if idempotency_key else anchor
    error.scope = scope or None
    return error
