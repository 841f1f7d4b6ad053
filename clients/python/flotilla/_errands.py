"""Calls that a pipe does not carry: deleting a span, asking for outcomes, and the ping."""

import os
import time

from ._errors import Invalid, NotDone, Unknown, quoted
from ._link import KEY_VALUE, Code, Link
from ._server import Server
from ._session import Session
from ._values import (Data, KeyOutcome, Outcome, to_bytes, to_idempotency_key, to_request_id,
                      to_scope, to_span)
from ._writes import reason_of
from .v1 import kv_pb2 as kv

# A server that worked until the deadline would always look overdue.
BRIEF = (("flotilla-brief", "1"),)


def span_to_delete(prefix: Data | None, start: Data | None, end: Data | None,
                   everything: bool) -> kv.DeleteSpanRequest:
    first, last = to_span(prefix, start, end)
    if not isinstance(everything, bool):
        raise TypeError(f"everything is True or False, not {type(everything).__name__}")
    if everything and (prefix, start, end) != (None, None, None):
        raise Invalid("give either everything=True, or the keys to delete")
    if not (first or last or everything):
        raise Invalid("give a prefix, a start or an end that is not empty; to delete all keys, "
                      "give everything=True")
    if last and first > last:
        raise Invalid("the span to delete ends before its start; swap start and end")
    return kv.DeleteSpanRequest(start=first, end=last, to_last_key=not last)


async def delete_span(session: Session, request: kv.DeleteSpanRequest,
                      timeout: float | None) -> int:
    deleted, has_begun = 0, False
    while True:
        try:
            answer = kv.DeleteSpanResponse.FromString(await session.unary(
                "DeleteSpan", request.SerializeToString(), session.writing(timeout), False, BRIEF))
        except NotDone as error:
            if not has_begun:
                raise
            raise Unknown(f"a part of the span may be gone; repeat the call: {error}") from None
        deleted += answer.deleted
        if not answer.more:
            return deleted
        has_begun = request.as_of > 0 or answer.deleted > 0  # the first call may only get `as_of`
        request.start, request.as_of = answer.resume, answer.as_of


def question_of(asked: Data | Unknown, key: Data | None) -> kv.OutcomeRequest:
    if isinstance(asked, Unknown):
        if key is not None:
            raise Invalid("an Unknown knows its own key, so give none")
        if asked.idempotency_key:
            raise Invalid("repeat the call with its idempotency_key, which gets the first outcome")
        if not asked.request_id or not asked.anchor:
            raise Invalid("only the outcome of a plain write or a transaction can be asked for; "
                          "repeat the call, with its request_id if it has one")
        return kv.OutcomeRequest(request_id=asked.request_id, anchor=asked.anchor)
    anchor = None if key is None else to_bytes(key)
    if anchor == b"":
        raise Invalid("a key cannot be empty")
    return kv.OutcomeRequest(request_id=to_request_id(to_bytes(asked)), anchor=anchor)


async def outcome(session: Session, request: kv.OutcomeRequest, timeout: float | None) -> Outcome:
    attempts = session.writing(timeout)  # the question uses the id up

    async def ask(_: Server, link: Link) -> kv.Outcome:
        answer: kv.Outcome = kv.Outcome.FromString(await link.call(
            KEY_VALUE + "Status", request.SerializeToString(), attempts.limit_s()))
        if answer.state in (kv.Outcome.COMMITTED, kv.Outcome.ABORTED, kv.Outcome.REFUSED):
            return answer
        code = {kv.Outcome.DENIED: Code.PERMISSION_DENIED,
                kv.Outcome.INVALID: Code.INVALID_ARGUMENT}.get(answer.state, Code.UNKNOWN)
        raise link.failure(code, answer.text)

    anchor = request.anchor or request.request_id
    try:
        answer = await session.retry(attempts, ask)
    except Unknown as error:
        again = Unknown(f"the outcome is still unknown; ask again: {error.__context__}",
                        request.request_id)
        again.anchor = request.anchor or None
        raise again from None
    if answer.state == kv.Outcome.COMMITTED:
        return Outcome(True, answer.version, anchor)
    if not request.anchor:
        raise Invalid(f"no transaction has committed under {quoted(anchor)}, but a write may have. "
                      "Give the key: of a write, the first that it inserts, or else its first; of "
                      "a transaction, its request id")
    return Outcome(False, 0, anchor)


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
