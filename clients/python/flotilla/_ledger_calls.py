"""Sends a ledger's requests. Each is repeated until it is answered, or its time is over."""

import asyncio
import secrets
from typing import Any

from ._errors import Damaged, Error, Invalid, NotDone, Standby, Unknown
from ._ledger_messages import UNKNOWN, outcomes_of, to_text
from ._ledger_values import TransferOutcome
from ._link import Code, Failure, Link
from ._server import Server
from ._session import Attempts, Session
from .v1 import ledger_pb2 as pb

SERVICE = "/flotilla.v1.Ledger/"
BATCH_CALLS_MAX = 2  # at a time, so that the server has work while an answer travels and is read
WITH_UNKNOWN = pb.TransferBatchRequest(with_unknown=True).SerializeToString()


class Damage(Failure):
    """FAILED_PRECONDITION is final only in this service."""

    def __init__(self, text: str) -> None:
        super().__init__(Code.FAILED_PRECONDITION, text)
        self.is_final = True

    def not_done(self) -> NotDone:
        return Damaged(str(self))


async def call(session: Session, method: str, request: bytes, attempts: Attempts) -> bytes:
    async def attempt(server: Server, link: Link) -> bytes:
        try:
            return await server.joiner.call(link, SERVICE + method, request, attempts.limit_s())
        except Failure as failure:
            if failure.code is Code.FAILED_PRECONDITION:
                raise Damage(str(failure)) from None
            # Its reason may be that of a later step, and say nothing about an earlier one.
            failure.in_doubt = not failure.is_final
            raise

    return await session.retry(attempts, attempt)


def why(error: Error) -> object:
    """The last attempt's failure, without the advice that other writes get."""
    return error.__context__ if isinstance(error, Unknown) else error


async def write(session: Session, method: str, request: bytes, attempts: Attempts) -> bytes:
    try:
        return await call(session, method, request, attempts)
    except Unknown as error:
        raise Unknown(f"{UNKNOWN}{why(error)}") from None


async def change(session: Session, method: str, request: Any, attempts: Attempts,
                 change_id: str | None = None) -> bytes:
    """A write under a change id. By default that is random."""
    if change_id is None:
        change_id = secrets.token_hex(16)
    if not to_text(change_id, "a change id"):
        raise Invalid("the change id is empty; give one, or leave it out")
    request.change_id = change_id
    return await write(session, method, request.SerializeToString(), attempts)


async def batch(session: Session, requests: list[tuple[bytes, list[str]]],
                timeout: float | None) -> list[TransferOutcome]:
    """After an error no further call begins, and those under way are awaited."""
    answered: dict[int, list[TransferOutcome]] = {}
    errors: list[Error] = []
    waiting = iter(enumerate(requests))

    async def send() -> None:
        for index, (request, ids) in waiting:
            try:
                attempts = session.writing(timeout)
                answer = await call(session, "TransferBatch", request + WITH_UNKNOWN, attempts)
                answered[index] = outcomes_of(ids, pb.TransferBatchResponse.FromString(answer),
                                              attempts.in_doubt)
            except Error as error:
                errors.append(error)
            if errors:
                return

    await asyncio.gather(*(send() for _ in range(BATCH_CALLS_MAX)))
    if not errors:
        return [outcome for index in range(len(requests)) for outcome in answered[index]]
    # A cluster can become a standby in the middle of a call.
    if answered or any(isinstance(error, (Unknown, Standby)) for error in errors):
        raise Unknown("some of the transfers may be done; repeat the batch with the same ids: "
                      f"{why(errors[0])}")
    raise errors[0]
