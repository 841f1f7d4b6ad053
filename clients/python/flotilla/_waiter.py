"""Waiting in the server's line for a lock."""

import math
import time

from ._errors import Refused
from ._link import KEY_VALUE, Link
from ._server import Server
from ._session import Attempts, Session
from .v1 import kv_pb2 as kv

ROUND_S = 10  # the next call finds out whether the server still serves


async def stand_in_line(session: Session, request: kv.LockRequest, deadline: float) -> int:
    """The token, or 0 at the deadline. The end of the request's lease takes it out of the line."""
    while True:
        answer = await ask_once(session, request, min(deadline - time.monotonic(), ROUND_S))
        if answer.result == kv.LeaseResponse.NOT_FOUND:
            raise Refused("the lease has ended, or never existed", "ended")
        if answer.result == kv.LeaseResponse.DONE:
            return answer.write.version
        if not time.monotonic() < deadline:
            return 0


async def ask_once(session: Session, request: kv.LockRequest, wait_s: float) -> kv.LeaseResponse:
    request.keep_place = wait_s > 0
    wait_s = max(wait_s, 0)
    attempts = Attempts(session.timeout_s(None) + wait_s, pace=session.pace)
    attempts.wait_s = wait_s

    async def attempt(_: Server, link: Link) -> bytes:
        request.wait_ms = math.ceil(attempts.wait_s * 1000)
        attempts.wait_s = 0  # the other attempts must fit into the time that is left
        return await link.call(KEY_VALUE + "Lock", request.SerializeToString(), attempts.limit_s())

    answer: kv.LeaseResponse = kv.LeaseResponse.FromString(await session.at_home(attempts, attempt))
    return answer
