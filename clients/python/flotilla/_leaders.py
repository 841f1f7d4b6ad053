"""Finds the pipe to the node that leads a call's range, as far as hints have told.

Only a pipe that is open already is offered, so a call never waits for a connection. Pipes are
opened on demand, to the given addresses and to those that hints advertise. A server names its node
and cluster when it takes a pipe, so the spelling of an address does not matter."""

import asyncio
from collections.abc import Callable, Iterable

from ._errors import Invalid
from ._link import Failure
from ._pipe import Pipe
from ._route import Route
from ._server import Server
from ._spans import Spans
from .v1 import kv_pb2 as kv

ROUTES_MAX = 128  # beyond, an advertised address is taken up only in place of a closed one
OPEN_S = 10.0


class Leaders:
    """The session's own server is its home. Only a home decides which cluster is meant."""

    def __init__(self, given: Iterable[str], server_at: Callable[[str], Server]) -> None:
        self._server_at = server_at
        self._spans = Spans()
        self._cluster = 0
        self._home: Pipe | None = None  # that answered last
        self._routes = {address: Route(server_at(address), True, self._forget) for address in given}
        self._open: dict[int, Route] = {}  # by node
        self._closed = False

    def knows_any(self) -> bool:
        return bool(self._spans)

    def route_for(self, key: bytes | None, home_address: str) -> Route | None:
        """None: the call goes home, as does one without a key."""
        node = 0 if key is None else self._spans.find(key)
        if not node or self._closed:
            return None
        home = self._home
        if home and home.node == node and home.link.address == home_address and not home.broken:
            return None
        route = self._open.get(node)
        if not route:
            self._dial(node, home_address)
        return route if route and route.takes_calls() else None

    def heard_at_home(self, home: Pipe, reply: kv.PipeReply) -> None:
        if home is not self._home:
            self._home = home
            if not home.cluster:  # a router names none, so its hints are learnt anew
                self._spans = Spans()
            elif home.cluster != self._cluster:
                self._change_cluster(home.cluster)
        if reply.HasField("hint"):
            if reply.hint.cluster_id != self._cluster:
                self._change_cluster(reply.hint.cluster_id)
            self.learn(reply.hint)

    def learn(self, hint: kv.Hint) -> None:
        if hint.cluster_id != self._cluster or not hint.node_id:
            return
        self._spans.put(hint.start, hint.end, hint.node_id)
        for route in self._routes.values():
            if route.advertised_for == hint.node_id:
                route.advertised_for = 0
        if hint.address and (found := self._routes.get(hint.address) or self._add(hint.address)):
            found.advertised_for = hint.node_id

    def _forget(self, node: int) -> None:
        """In the present spans, which may have been replaced since the route was made."""
        self._spans.forget(node)

    def _change_cluster(self, cluster: int) -> None:
        self._cluster, self._spans, self._open = cluster, Spans(), {}
        for route in self._routes.values():
            route.advertised_for, route.node = 0, None
            if route.pipe:
                route.pipe.end()

    def _add(self, address: str) -> Route | None:
        try:
            server = self._server_at(address)
        except Invalid:  # it is malformed, or would take plaintext beyond loopback
            return None
        if len(self._routes) >= ROUTES_MAX:
            spare = next((spare for spare, route in self._routes.items()
                          if not (route.given or route.task or route.is_backing_off())), None)
            if spare is None:
                return None
            del self._routes[spare]
        self._routes[address] = route = Route(server, False, self._forget)
        return route

    def _dial(self, node: int, home_address: str) -> None:
        for address, route in self._routes.items():
            if (not route.task and route.may_lead_to(node) and address != home_address
                    and not route.is_backing_off()):
                route.task = asyncio.create_task(self._keep(route))

    async def _keep(self, route: Route) -> None:
        """The life of one connection."""
        route.node = None
        try:
            pipe = route.server.pipe(await route.server.link(OPEN_S))
            if await pipe.is_taken(OPEN_S) and (not pipe.node or pipe.cluster == self._cluster):
                route.node = pipe.node
                if pipe.node and pipe.node not in self._open:
                    await self._offer(route, pipe)
        except Failure:
            pass  # Calls go on through the home, and report what fails there.
        route.back_off()
        await route.server.close()
        route.task = None

    async def _offer(self, route: Route, pipe: Pipe) -> None:
        route.use(pipe)
        self._open[pipe.node] = route
        try:
            await pipe.ended.wait()
        finally:
            route.use(None)
            route.node = None
            if self._open.get(pipe.node) is route:
                del self._open[pipe.node]
                self._forget(pipe.node)

    async def close(self) -> None:
        self._closed = True
        routes = list(self._routes.values())
        tasks = [route.task for route in routes if route.task]
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)
        for route in routes:
            await route.server.close()
