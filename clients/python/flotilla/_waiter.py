"""Waiting in the server's line for a lock."""

import math
import time

from ._errors import Refused
from ._link import KEY_VALUE, Code, Failure, Link
from ._server import Server
from ._session import Attempts, Session
from .v1 import kv_pb2 as kv

ROUND_S = 10  # the next call finds out whether the server still serves


class Waiter:
    """It has a lease of its own, whose end takes it out of the line."""

    def __init__(self, session: Session, lease: int, key: bytes, value: bytes) -> None:
        self.may_be_in_line = False
        self._session = session
        self._request = kv.LockRequest(lease=lease, key=key, value=value)

    async def stand_in_line(self, deadline: float) -> int | None:
        """The token, or 0 at the deadline. None: the server or the cluster is too old."""
        while answer := await self._round(min(deadline - time.monotonic(), ROUND_S)):
            if answer.result == kv.LeaseResponse.NOT_FOUND:
                raise Refused("the lease has ended, or never existed", "ended")
            if answer.result == kv.LeaseResponse.DONE:
                return answer.write.version
            if not time.monotonic() < deadline:
                return 0
        return None

    async def _round(self, wait_s: float) -> kv.LeaseResponse | None:
        request = self._request
        request.keep_place = wait_s > 0
        wait_s = max(wait_s, 0)
        attempts = Attempts(self._session.timeout_s(None) + wait_s, pace=self._session.pace)
        attempts.wait_s = wait_s
        unanswered = 0

        async def attempt(_: Server, link: Link) -> kv.LeaseResponse | None:
            nonlocal unanswered
            unanswered += 1
            request.wait_ms = math.ceil(attempts.wait_s * 1000)
            attempts.wait_s = 0  # the other attempts must fit into the time that is left
            try:
                answer: kv.LeaseResponse = kv.LeaseResponse.FromString(await link.call(
                    KEY_VALUE + "Lock", request.SerializeToString(), attempts.limit_s()))
            except Failure as failure:
                unanswered -= 1
                if failure.code is Code.UNIMPLEMENTED:
                    self.may_be_in_line |= unanswered > 0
                    return None
                self.may_be_in_line |= failure.in_doubt
                raise
            self.may_be_in_line = True
            return answer

        return await self._session.at_home(attempts, attempt)
