"""Sends a ledger's requests. Each is repeated until it is answered, or its time is over."""

import asyncio

from ._errors import Damaged, Error, NotDone, Standby, Unknown
from ._ledger_messages import UNKNOWN, outcomes_of
from ._ledger_values import TransferOutcome
from ._link import Code, Failure, Link
from ._server import Server
from ._session import Attempts, Session
from .v1 import ledger_pb2 as pb

SERVICE = "/flotilla.v1.Ledger/"
BATCH_CALLS_MAX = 2  # at a time, so that the server has work while an answer travels and is read
UPGRADE = "; ledgers need a later release than 0.4.0, so upgrade the cluster"


class Damage(Failure):
    """FAILED_PRECONDITION is final only in this service."""

    def __init__(self, text: str) -> None:
        super().__init__(Code.FAILED_PRECONDITION, text)
        self.is_final = True

    def not_done(self) -> NotDone:
        return Damaged(str(self))


async def call(session: Session, method: str, request: bytes, attempts: Attempts) -> bytes:
    async def attempt(_: Server, link: Link) -> bytes:
        try:
            return await link.call(SERVICE + method, request, attempts.limit_s())
        except Failure as failure:
            if failure.code is Code.FAILED_PRECONDITION:
                raise Damage(str(failure)) from None
            if failure.code is Code.UNIMPLEMENTED:
                raise Failure(failure.code, f"{failure}{UPGRADE}") from None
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
                answer = await call(session, "TransferBatch", request, attempts)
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
