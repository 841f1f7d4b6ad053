"""Finds the pipe to the node that leads a call's range, as far as hints have told.

Only a pipe that is open already is offered, so a call never waits for a connection. Pipes are
opened on demand, to the given addresses and to those that hints advertise. A server names its node
and cluster when it takes a pipe, so the spelling of an address does not matter."""

import asyncio
from collections.abc import Callable, Iterable

from ._errors import Invalid
from ._link import Failure
from ._pipe import Pipe
from ._server import Server
from ._spans import Spans, key_of
from ._way import Way
from .v1 import kv_pb2 as kv

WAYS_MAX = 128  # beyond, an advertised address is taken up only in place of a closed one
OPEN_S = 10.0


class Leaders:
    """The session's own server is its home. Only a home decides which cluster is meant."""

    def __init__(self, given: Iterable[str], server_at: Callable[[str], Server]) -> None:
        self._server_at = server_at
        self._spans = Spans()
        self._cluster = 0
        self._home: Pipe | None = None  # that answered last
        self._ways = {address: Way(server_at(address), True, self._forget) for address in given}
        self._open: dict[int, Way] = {}  # by node
        self._closed = False

    def way_for(self, call: kv.PipeCall, home_address: str) -> Way | None:
        """None: the call goes home."""
        key = key_of(call) if self._spans else None
        node = 0 if key is None else self._spans.find(key)
        if not node or self._closed:
            return None
        home = self._home
        if home and home.node == node and home.link.address == home_address and not home.broken:
            return None
        way = self._open.get(node)
        if not way:
            self._dial(node, home_address)
        return way if way and way.takes_calls() else None

    def heard_at_home(self, home: Pipe, reply: kv.PipeReply) -> None:
        if home is not self._home:
            self._home = home
            if home.cluster != self._cluster:  # a router names none, so its hints are learnt anew
                self._spans = Spans()
        if reply.HasField("hint"):
            if reply.hint.cluster_id != self._cluster:
                self._change_cluster(reply.hint.cluster_id)
            self.learn(reply.hint)

    def learn(self, hint: kv.Hint) -> None:
        if hint.cluster_id != self._cluster or not hint.node_id:
            return
        self._spans.put(hint.start, hint.end, hint.node_id)
        for way in self._ways.values():
            if way.advertised_for == hint.node_id:
                way.advertised_for = 0
        if hint.address and (found := self._ways.get(hint.address) or self._add(hint.address)):
            found.advertised_for = hint.node_id

    def _forget(self, node: int) -> None:
        self._spans.forget(node)

    def _change_cluster(self, cluster: int) -> None:
        self._cluster, self._spans, self._open = cluster, Spans(), {}
        for way in self._ways.values():
            way.advertised_for, way.node = 0, None
            if way.pipe:
                way.pipe.end()

    def _add(self, address: str) -> Way | None:
        try:
            server = self._server_at(address)
        except Invalid:  # it is malformed, or would take plaintext beyond loopback
            return None
        if len(self._ways) >= WAYS_MAX:
            spare = next((spare for spare, way in self._ways.items()
                          if not (way.given or way.task or way.is_resting())), None)
            if spare is None:
                return None
            del self._ways[spare]
        self._ways[address] = way = Way(server, False, self._forget)
        return way

    def _dial(self, node: int, home_address: str) -> None:
        for address, way in self._ways.items():
            if (not way.task and way.may_lead_to(node) and address != home_address
                    and not way.is_resting()):
                way.task = asyncio.create_task(self._keep(way))

    async def _keep(self, way: Way) -> None:
        """The life of one connection."""
        way.node = None
        try:
            pipe = way.server.pipe(await way.server.link(OPEN_S))
            if await pipe.is_taken(OPEN_S) and (not pipe.node or pipe.cluster == self._cluster):
                way.node = pipe.node
                if pipe.node and pipe.node not in self._open:
                    await self._offer(way, pipe)
        except Failure:
            pass  # Calls go on through the home, and report what fails there.
        way.rest()
        await way.server.close()
        way.task = None

    async def _offer(self, way: Way, pipe: Pipe) -> None:
        way.use(pipe)
        self._open[pipe.node] = way
        try:
            await pipe.ended.wait()
        finally:
            way.use(None)
            way.node = None
            if self._open.get(pipe.node) is way:
                del self._open[pipe.node]
                self._forget(pipe.node)

    async def close(self) -> None:
        self._closed = True
        ways = list(self._ways.values())
        tasks = [way.task for way in ways if way.task]
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)
        for way in ways:
            await way.server.close()
