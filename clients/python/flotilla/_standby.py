"""Follows planned switches between two clusters (docs/clients.md, "A standby")."""

import asyncio
from collections.abc import Awaitable, Callable

from ._link import KEY_VALUE, Code, Failure
from ._server import Server
from .v1 import kv_pb2 as kv

PERIOD_S = 1.0  # between rounds, and at first for each answer
PATIENCE_S_MAX = 8.0


async def role_of(servers: list[Server], timeout_s: float) -> kv.RoleResponse | Failure:
    for server in list(servers):
        try:
            link = await server.link(timeout_s)
            return kv.RoleResponse.FromString(await link.call(KEY_VALUE + "Role", b"", timeout_s))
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
        self._patience_s = PERIOD_S
        self._doubt: str | None = "neither has answered"  # why the other may be the primary

    def check(self) -> None:
        """Fails an attempt while the client may use neither cluster."""
        if self._doubt:
            raise Failure(Code.UNAVAILABLE,
                          f"it is not known which of the two clusters is the primary: {self._doubt}")

    async def follow(self) -> None:
        try:
            while True:
                await self._ask_other(await self._ask_own())
                self._asked.cancel()
                await asyncio.sleep(PERIOD_S)
        finally:
            for server in self._clusters[0] + self._clusters[1]:
                await server.close()

    async def _ask_own(self) -> bool:
        """Whether it is unproven. One that refuses this client tells its calls so itself."""
        own = await role_of(self._clusters[self._used], self._patience_s)
        if isinstance(own, Failure):
            if own.is_final:
                self._doubt = None
            elif self._doubt:
                self._doubt = str(own)
                self._patience_s = min(2 * self._patience_s, PATIENCE_S_MAX)
            return False
        self._patience_s = PERIOD_S
        self._promoted_at = max(self._promoted_at, own.promoted_at)
        if not own.unproven:
            self._doubt = None
        return own.unproven

    async def _ask_other(self, is_unproven: bool) -> None:
        other = await role_of(self._clusters[1 - self._used], self._patience_s)
        had_doubt = self._doubt is not None
        if not isinstance(other, Failure):
            if other.switched and other.promoted_at > self._promoted_at:
                self._used, self._promoted_at = 1 - self._used, other.promoted_at
                self._doubt, self._patience_s = None, PERIOD_S
                await self._move(self._used)
                return
            if other.promoted_at == 0:
                self._doubt, self._patience_s = None, PERIOD_S
                return
        if is_unproven:
            self._doubt = ("the one in use has no continuous backup, so it may have been emptied, "
                           "and the other is silent or was promoted")
            if not had_doubt:
                await self._move(self._used)
