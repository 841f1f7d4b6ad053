"""Calls that a pipe does not carry: deleting a span, asking for outcomes, and the ping."""

import os
import time
from collections.abc import Iterable

from ._errors import Invalid, NotDone, Unknown, quoted
from ._link import KEY_VALUE, Code, Link
from ._server import Server
from ._session import Session
from ._spans import anchor_of
from ._values import (Data, KeyOutcome, Outcome, to_bytes, to_flag, to_idempotency_key,
                      to_request_id, to_scope)
from ._writes import Step, reason_of, write_request
from .v1 import kv_pb2 as kv

# A server that worked until the deadline would always look overdue.
BRIEF = (("flotilla-brief", "1"),)


async def delete_span(session: Session, request: kv.DeleteSpanRequest,
                      timeout: float | None) -> int:
    """The server clears the span, and then counts it in as many requests as that takes. Below
    cluster version 11, each request deletes some portions."""
    deleted, has_begun = 0, False
    while True:
        try:
            answer = kv.DeleteSpanResponse.FromString(await session.unary(
                "DeleteSpan", request.SerializeToString(), session.writing(timeout), False, BRIEF))
        except NotDone as error:
            if not has_begun:
                raise
            raise Unknown(f"keys of the span may be gone; repeat the call: {error}") from None
        deleted += answer.deleted
        if not answer.more:
            return deleted
        # The first call may only get `as_of`.
        has_begun = request.as_of > 0 or answer.deleted > 0 or answer.cleared_at > 0
        request.start, request.as_of = answer.resume, answer.as_of
        request.cleared_at = answer.cleared_at


def question_of(asked: Data | Unknown, key: Data | None, steps: Iterable[Step] | None,
                transaction: bool) -> tuple[kv.OutcomeRequest, bool]:
    """And whether its anchor is derived from the request. Any other may be the wrong key, where
    even a request that has committed has left no record."""
    transaction = to_flag(transaction)
    if sum((isinstance(asked, Unknown), key is not None, steps is not None, transaction)) > 1:
        raise Invalid("give only one of an Unknown, a key, steps and transaction=True")
    if isinstance(asked, Unknown):
        if asked.idempotency_key:
            raise Invalid("repeat the call with its idempotency_key, which gets the first outcome")
        if not asked.request_id or not asked.anchor:
            raise Invalid("only the outcome of a plain write or a transaction can be asked for; "
                          "repeat the call, with its request_id if it has one")
        return kv.OutcomeRequest(request_id=asked.request_id, anchor=asked.anchor), True
    request_id = to_request_id(to_bytes(asked))
    if steps is not None:
        anchor = anchor_of(write_request(steps, request_id))
    else:
        anchor = request_id if key is None else to_bytes(key)
    if not anchor:
        raise Invalid("a key cannot be empty, and a write has at least one step")
    return (kv.OutcomeRequest(request_id=request_id, anchor=anchor),
            steps is not None or transaction)


async def outcome(session: Session, request: kv.OutcomeRequest, is_derived: bool,
                  timeout: float | None) -> Outcome:
    attempts = session.writing(timeout)  # the question uses the id up

    async def ask(_: Server, link: Link) -> kv.Outcome:
        answer: kv.Outcome = kv.Outcome.FromString(await link.call(
            KEY_VALUE + "Status", request.SerializeToString(), attempts.limit_s()))
        if answer.absent_at_anchor or answer.state in (
                kv.Outcome.COMMITTED, kv.Outcome.ABORTED, kv.Outcome.REFUSED):
            return answer
        code = {kv.Outcome.DENIED: Code.PERMISSION_DENIED,
                kv.Outcome.INVALID: Code.INVALID_ARGUMENT}.get(answer.state, Code.UNKNOWN)
        raise link.failure(code, answer.text)

    try:
        answer = await session.retry(attempts, ask)
    except Unknown as error:
        again = Unknown(f"the outcome is still unknown; ask again: {error.__context__}",
                        request.request_id)
        again.anchor = request.anchor if is_derived else None
        raise again from None
    if answer.state == kv.Outcome.COMMITTED:
        return Outcome(True, answer.version, request.anchor)
    if not is_derived:
        raise Invalid(f"the request may have committed, though not at {quoted(request.anchor)}. To "
                      "settle it, give all steps of the write as steps=, or transaction=True")
    return Outcome(False, 0, request.anchor)


async def look_up(session: Session, key: Data, timeout: float | None,
                  scope: Data | None = None, owner: str | None = None) -> KeyOutcome | None:
    if owner == "":
        raise Invalid("the owner is empty; give a user's name, or None for your own keys")
    request = kv.LookUpRequest(idempotency_key=to_idempotency_key(key, None),
                               scope=to_scope(scope, key), owner=owner)
    answer = kv.LookUpResponse.FromString(await session.unary(
        "LookUp", request.SerializeToString(), session.reading(timeout), False))
    if not answer.found:
        return None
    first = answer.outcome
    done = first.refusal == kv.REFUSAL_NONE
    return KeyOutcome(done, first.version, first.result, None if done else reason_of(first.refusal))


async def ping(session: Session, timeout: float | None) -> float:
    """Only a leader can tell that a lease does not exist, and any user may ask."""
    attempts = session.reading(timeout)
    request = kv.LeaseRequest(id=int.from_bytes(os.urandom(8)) >> 1 | 1).SerializeToString()

    async def ask(_: Server, link: Link) -> float:
        began = time.perf_counter()
        await link.call(KEY_VALUE + "GetLease", request, attempts.limit_s())
        return time.perf_counter() - began

    return await session.retry(attempts, ask)
