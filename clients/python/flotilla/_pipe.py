"""Concurrent calls share one stream, and those that wait together share a message."""

import asyncio
import contextlib
import itertools
import os
from collections.abc import Callable

from ._link import CODES, KEY_VALUE, Code, Failure, Link, Stream, check_size
from ._timeout import Timeout
from .v1 import kv_pb2 as kv

# The server ends the stream at a message with over 65,536 list elements, or four times as many
# fields. Each takes at least two bytes, so a batch of this size is safe. A larger call goes alone.
BATCH_BYTES = 128 << 10
PARTS_MAX = 10_000  # keys or steps of one call
GRACE_S = 0.5  # for the server's own answer at the deadline, which says more than silence
CHANGED_NOTHING = (Code.RESOURCE_EXHAUSTED, Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED)
REASONS = {number: name.removeprefix("REASON_") for name, number in kv.Reason.items()}


def check_reply(reply: kv.PipeReply) -> kv.PipeReply:
    if reply.code == 0:
        return reply
    code = CODES.get(reply.code, Code.UNKNOWN)
    unchanged = reply.reason == kv.REASON_NOT_WRITTEN or code in CHANGED_NOTHING
    raise Failure(code, reply.text, not unchanged, reply.retry_after_us / 1e6,
                  REASONS.get(reply.reason, ""))


def encode_call(call: kv.PipeCall) -> bytes:
    message: bytes = kv.PipeRequest(calls=(call,)).SerializeToString()
    if len(message) <= BATCH_BYTES:
        return message
    if len(call.batch_get.keys) + len(call.write.guards) + len(call.write.operations) > PARTS_MAX:
        raise Failure(Code.INVALID_ARGUMENT, "the request has over 10,000 keys or steps; split it")
    return check_size(message)


class Pipe:
    """It holds a call only while its caller waits, so the callers bound its queue."""

    def __init__(self, link: Link, hints: str) -> None:
        self.link = link
        self.broken = False
        self.ended = asyncio.Event()
        self.cluster = self.node = 0  # as the server names itself; a router has neither
        self.methods: list[str] = []  # the unary ones that its server takes
        self.messages = 0  # received so far
        self.on_serving: Callable[[], None] | None = None  # the server does other calls meanwhile
        self._has_headers = asyncio.Event()
        self._loop = asyncio.get_running_loop()
        headers = (("flotilla-hints", hints), ("flotilla-program", str(os.getpid())))
        self._stream = Stream(link, KEY_VALUE + "Pipe", headers=headers)
        self._ids = itertools.count(1)
        self._waiting: dict[int, asyncio.Future[kv.PipeReply]] = {}
        self._unsent: dict[int, bytes] = {}
        self._has_unsent = asyncio.Event()
        self._tasks = [asyncio.create_task(self._send()), asyncio.create_task(self._receive())]
        link.on_retired = self._end_if_idle

    async def call(self, call: kv.PipeCall, timeout_s: float) -> kv.PipeReply:
        return check_reply(await self._exchange(call, timeout_s, GRACE_S))

    async def call_unary(self, method: str, request: bytes, timeout_s: float) -> bytes:
        """As Link.call, for one of `methods`. The server answers ahead of the deadline."""
        call = kv.PipeCall(unary=kv.UnaryCall(method=method, request=request))
        try:
            reply = await self._exchange(call, timeout_s, 0)
        except Failure as failure:
            if failure.code is Code.DEADLINE_EXCEEDED:
                raise
            # The code that ends a pipe is no answer to this call.
            raise Failure(Code.UNAVAILABLE, str(failure), failure.in_doubt) from None
        if reply.code == 0:
            return reply.unary
        raise Failure(CODES.get(reply.code, Code.UNKNOWN), f"{self.link.address}: {reply.text}",
                      reply.reason != kv.REASON_NOT_WRITTEN, reply.retry_after_us / 1e6,
                      REASONS.get(reply.reason, ""))

    async def _exchange(self, call: kv.PipeCall, timeout_s: float, grace_s: float) -> kv.PipeReply:
        call.id = number = next(self._ids)
        call.timeout_us = int(timeout_s * 1e6) + 1
        self._unsent[number] = encode_call(call)
        reply: asyncio.Future[kv.PipeReply] = self._loop.create_future()
        self._waiting[number] = reply
        self._has_unsent.set()
        timer = self._loop.call_later(timeout_s + grace_s, self._time_out, number)
        try:
            return await reply
        finally:
            timer.cancel()
            del self._waiting[number]
            self._unsent.pop(number, None)
            self._end_if_idle()

    async def is_taken(self, timeout_s: float) -> bool:
        """Waits until the server has named itself."""
        with contextlib.suppress(TimeoutError):
            async with Timeout(timeout_s):
                await self._has_headers.wait()
        return self._has_headers.is_set() and not self.broken

    def _end_if_idle(self) -> None:
        if not self._waiting and not self.broken and not self.link.is_open():
            self.end()

    def _time_out(self, number: int) -> None:
        self._fail(number, self.link.failure(Code.DEADLINE_EXCEEDED, "no answer came in time"))

    def _fail(self, number: int, cause: Failure) -> None:
        failure = Failure(cause.code, str(cause))
        # A server without this method has read no call. Any other end says nothing about them.
        was_sent = self._unsent.pop(number, None) is None
        failure.in_doubt = was_sent and cause.code is not Code.UNIMPLEMENTED
        if not self._waiting[number].done():
            self._waiting[number].set_exception(failure)

    def _break(self, cause: Failure) -> None:
        self.broken = True
        for number in self._waiting:
            self._fail(number, cause)
        self._stream.close()
        for event in self._has_unsent, self._has_headers, self.ended:
            event.set()

    def _take_batch(self) -> bytes:
        batch = bytearray()
        for number in list(self._unsent):
            if batch and len(batch) + len(self._unsent[number]) > BATCH_BYTES:
                break
            batch += self._unsent.pop(number)
        return bytes(batch)

    async def _send(self) -> None:
        while not self.broken:
            await self._has_unsent.wait()
            self._has_unsent.clear()
            while self._unsent and not self._stream.has_ended():
                self._stream.send(self._take_batch())
                await self._stream.until_sent()

    async def _read_headers(self) -> None:
        headers = await self._stream.headers()
        cluster, node = headers.get("flotilla-cluster", ""), headers.get("flotilla-node", "")
        if cluster.isdecimal() and node.isdecimal():
            self.cluster, self.node = int(cluster), int(node)
            if methods := headers.get("flotilla-methods"):
                self.methods = methods.split(",")
            self._has_headers.set()

    async def _receive(self) -> None:
        try:
            await self._read_headers()
            while True:
                message = kv.PipeResponse.FromString(await self._stream.receive())
                self.messages += 1
                if message.serving and self.on_serving:
                    self.on_serving()
                for reply in message.replies:
                    waiter = self._waiting.get(reply.id)
                    if waiter and not waiter.done():
                        waiter.set_result(reply)
                if message.leaving:
                    self.link.leave()
        except Failure as failure:
            self._break(failure)

    def end(self) -> None:
        self._break(Failure(Code.UNAVAILABLE, f"{self.link.address}: the connection was closed"))

    async def close(self) -> None:
        self.end()
        for task in self._tasks:
            task.cancel()
        await asyncio.wait(self._tasks)
