"""Carries the steps of one attempt of a transaction to its server.

They travel on the pipe, if its server has said that it takes them. No attempt waits for that word,
so the first ones on a connection use streams."""

import math
import time
from typing import Protocol

from ._link import KEY_VALUE, Code, Failure, Link, Stream, check_size
from ._pipe import GRACE_S, Pipe
from ._route import Route
from ._session import Attempts, Session
from .v1 import kv_pb2 as kv

HEADERS = (("flotilla-heartbeats", "2"),)
OVERDUE_S = 3  # so long after a step is overdue, a silent server counts as frozen
LEADER_SILENCE_S = 1.5  # three heartbeats; an attempt that has not begun there loses nothing
UPLOAD_BYTES_PER_S = 250_000  # of a slow link; a server is silent until it has the whole step


class Carrier(Protocol):
    address: str

    async def exchange(self, steps: list[kv.TransactRequest]) -> kv.TransactResponse:
        """The answer to the last step, or to the one that has ended the transaction. A Failure is
        `in_doubt` if the last step may have arrived."""

    def pass_over(self, failure: Failure | None) -> None:
        """Later attempts go elsewhere. Without a failure, the server has answered."""

    def close(self) -> None:
        """Rolls back what is not committed, without waiting. An exchange under way fails."""


async def open_carrier(session: Session, key: bytes, attempts: Attempts) -> Carrier:
    """To the leader of the key, if a pipe to that is open, or else to the session's own server."""
    local = session.here()
    route = local.leaders.route_for(key, local.servers[0].address)
    if route and route.pipe and route.pipe.takes_transactions:
        return OnPipe(session, route.pipe, attempts, route)
    server = await session.home(attempts)
    link = await session.link_to(server, attempts.share_s())
    pipe = server.joiner.pipe_for(link)
    if pipe and not pipe.broken and pipe.takes_transactions:
        return OnPipe(session, pipe, attempts, None)
    return OnStream(session, link, attempts)


def pass_over_home(session: Session, address: str, failure: Failure | None) -> None:
    if failure:
        session.blame(failure, address)
    else:
        session.pass_over(address)


class OnPipe:
    """Each exchange is one call."""

    def __init__(self, session: Session, pipe: Pipe, attempts: Attempts,
                 route: Route | None) -> None:
        self.address = pipe.link.address
        self._session, self._pipe, self._attempts, self._route = session, pipe, attempts, route
        self._leaders = session.here().leaders
        self._number = pipe.open_transaction()  # 0 once it is closed
        self._is_open = False  # at the server, as far as is known

    async def exchange(self, steps: list[kv.TransactRequest]) -> kv.TransactResponse:
        call = kv.PipeCall()  # a constructor would copy the steps once for each level
        call.transact.transaction = self._number
        call.transact.steps.extend(steps)
        share_s = self._attempts.share_s()
        silence_s = first_s = share_s + OVERDUE_S
        if not self._is_open:
            first_s = min(share_s + GRACE_S, LEADER_SILENCE_S if self._route else math.inf)
        self._is_open = True
        reply = await self._pipe.call_transact(call, self._attempts.left_s() + GRACE_S,
                                               first_s + call.ByteSize() / UPLOAD_BYTES_PER_S,
                                               silence_s)
        self._is_open = reply.transact.outcome.state == kv.Outcome.OPEN
        if not self._route:
            self._leaders.heard_at_home(self._pipe, reply)
        elif reply.HasField("hint"):
            self._leaders.learn(reply.hint)
        return reply.transact

    def pass_over(self, failure: Failure | None) -> None:
        if self._route:
            self._route.pass_over(self._pipe,
                                  failure is not None and failure.code is Code.DEADLINE_EXCEEDED)
        else:
            pass_over_home(self._session, self.address, failure)

    def close(self) -> None:
        number, self._number = self._number, 0
        if number:
            self._pipe.close_transaction(number, roll_back=self._is_open)


class OnStream:
    """Each step is a message, and waits for its answer."""

    def __init__(self, session: Session, link: Link, attempts: Attempts) -> None:
        self.address = link.address
        self._session, self._attempts = session, attempts
        self._stream = Stream(link, KEY_VALUE + "Transact", headers=HEADERS)

    async def exchange(self, steps: list[kv.TransactRequest]) -> kv.TransactResponse:
        for step in steps:
            self._stream.send(check_size(step.SerializeToString()))
            try:
                answer = await self._receive(step)
            except Failure as failure:
                failure.in_doubt = step is steps[-1]
                raise
            if answer.outcome.state != kv.Outcome.OPEN:
                break
        return answer

    def pass_over(self, failure: Failure | None) -> None:
        pass_over_home(self._session, self.address, failure)

    def close(self) -> None:
        self._stream.close()

    async def _receive(self, step: kv.TransactRequest) -> kv.TransactResponse:
        deadline = time.monotonic() + self._attempts.left_s() + GRACE_S
        silence_s = self._attempts.share_s() + (GRACE_S if step.HasField("begin") else OVERDUE_S)
        silence_s += step.ByteSize() / UPLOAD_BYTES_PER_S
        while True:
            message = await self._stream.receive(min(silence_s, deadline - time.monotonic()))
            answer: kv.TransactResponse = kv.TransactResponse.FromString(message)
            if not answer.heartbeat:
                return answer
