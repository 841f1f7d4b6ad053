"""Follows planned switches between two clusters (docs/clients.md, "A standby")."""

import asyncio
import time
from collections.abc import Awaitable, Callable

from ._link import KEY_VALUE, Code, Failure
from ._server import Server
from .v1 import kv_pb2 as kv

PERIOD_S = 1.0  # between rounds, and at first for each answer
PATIENCE_S_MAX = 8.0
UNPROVEN = ("the one in use has no continuous backup, so it may have been emptied, and the other "
            "is silent or was promoted")
SILENT = "the one in use is silent, and the other was promoted without a planned switch"
DRILL = "the one in use has left the pair for a drill"


async def role_of(servers: list[Server], timeout_s: float) -> kv.RoleResponse | Failure:
    for server in list(servers):
        try:
            link = await server.link(timeout_s)
            answer = await link.call(KEY_VALUE + "Role", b"", timeout_s)
            role: kv.RoleResponse = kv.RoleResponse.FromString(answer)
            return role
        except Failure as error:
            failure = error
            server.pass_over()
            servers.append(servers.pop(0))
    return failure


class Switches:
    """A round asks the cluster in use, and then the other one."""

    def __init__(self, clusters: list[list[Server]], move: Callable[[int], Awaitable[None]],
                 asked: asyncio.Future[None]) -> None:
        """`move` gets the index of the cluster to dial anew. The first round cancels `asked`."""
        self._clusters, self._move, self._asked = clusters, move, asked
        self._used = 0
        self._promoted_at = 0  # of the cluster in use, as last heard
        self._patience_s = [PERIOD_S, PERIOD_S]  # for an answer of each cluster
        self._is_drill = False  # as the cluster in use has last said
        self._other_may_lead = True  # unless it has last said that it was never promoted
        self._doubt: str | None = "neither has answered"  # why the other may be the primary

    def check(self) -> None:
        """Fails an attempt while the client may use neither cluster."""
        if self._doubt:
            raise Failure(Code.UNAVAILABLE,
                          "it is not known which of the two clusters is the primary: "
                          + self._doubt)

    async def follow(self) -> None:
        try:
            while True:
                await self._ask_other(await self._ask_own())
                self._asked.cancel()
                await asyncio.sleep(PERIOD_S)
        finally:
            for server in self._clusters[0] + self._clusters[1]:
                await server.close()

    async def _ask(self, cluster: int) -> kv.RoleResponse | Failure:
        """A question that runs out of time costs a new connection. So the next one gets twice as
        long as this one took, and that patience falls only slowly."""
        patience_s, began = self._patience_s[cluster], time.monotonic()
        answer = await role_of(self._clusters[cluster], patience_s)
        wanted_s = max(2 * (time.monotonic() - began), patience_s * 7 / 8, PERIOD_S)
        self._patience_s[cluster] = min(wanted_s, PATIENCE_S_MAX)
        return answer

    async def _ask_own(self) -> kv.RoleResponse | None:
        """None: it is silent. One that refuses this client tells its calls so itself."""
        own = await self._ask(self._used)
        if isinstance(own, Failure) and not own.is_final:
            if self._doubt:
                self._doubt = str(own)
            return None
        role = kv.RoleResponse() if isinstance(own, Failure) else own
        self._is_drill = role.drill
        self._promoted_at = max(self._promoted_at, role.promoted_at)
        if role.drill:
            await self._begin_doubt(DRILL)
        elif not role.unproven:
            self._doubt = None
        elif self._other_may_lead:
            await self._begin_doubt(UNPROVEN)
        return role

    async def _ask_other(self, own: kv.RoleResponse | None) -> None:
        answer = await self._ask(1 - self._used)
        other = None if isinstance(answer, Failure) else answer
        is_newer = other is not None and other.promoted_at > self._promoted_at
        self._other_may_lead = other is None or other.promoted_at > 0
        if other and other.switched and is_newer:
            self._used, self._promoted_at = 1 - self._used, other.promoted_at
            self._doubt, self._is_drill = None, False
            await self._move(self._used)
        elif self._is_drill:
            await self._begin_doubt(DRILL)
        elif not self._other_may_lead:
            self._doubt = None
        elif own is None and is_newer:
            await self._begin_doubt(SILENT)  # it may come back emptied
        elif own and own.unproven:
            await self._begin_doubt(UNPROVEN)

    async def _begin_doubt(self, reason: str) -> None:
        had_doubt, self._doubt = self._doubt is not None, reason
        if not had_doubt:
            await self._move(self._used)
