"""Follows planned switches between two clusters (docs/clients.md, "A standby")."""

import asyncio
from collections.abc import Awaitable, Callable

from ._link import KEY_VALUE, Failure
from ._server import Server
from .v1 import kv_pb2 as kv

PERIOD_S = 1.0  # between rounds, and for each answer


async def role_of(servers: list[Server]) -> kv.RoleResponse:
    """A cluster that does not answer counts as never promoted."""
    role = kv.RoleResponse()
    for server in list(servers):
        try:
            link = await server.link(PERIOD_S)
            role.ParseFromString(await link.call(KEY_VALUE + "Role", b"", PERIOD_S))
            break
        except Failure:
            server.pass_over()
            servers.append(servers.pop(0))
    return role


async def follow(clusters: list[list[Server]], asked: asyncio.Future[None],
                 move: Callable[[int], Awaitable[None]]) -> None:
    """`move` gets the index of the cluster to use. The first round cancels `asked`."""
    used = promoted_at = 0
    try:
        while True:
            other = await role_of(clusters[1 - used])
            if other.switched and other.promoted_at > promoted_at:
                promoted_at = max(promoted_at, (await role_of(clusters[used])).promoted_at)
                if other.promoted_at > promoted_at:
                    used, promoted_at = 1 - used, other.promoted_at
                    await move(used)
            asked.cancel()
            await asyncio.sleep(PERIOD_S)
    finally:
        for server in clusters[0] + clusters[1]:
            await server.close()
