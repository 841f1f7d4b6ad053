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


def unanswered(failure: Failure) -> Failure:
    """The code that ends a pipe is no answer to its calls."""
    if failure.code is Code.DEADLINE_EXCEEDED:
        return failure
    return Failure(Code.UNAVAILABLE, str(failure), failure.in_doubt)


def parts_of(call: kv.PipeCall) -> int:
    """Of a transaction's call, those of the most frequent kind."""
    if steps := call.transact.steps:
        return max(sum(len(step.write.operations) for step in steps),
                   sum(len(step.write.hold_ends) for step in steps), len(steps[-1].batch_get.keys))
    return len(call.batch_get.keys) + len(call.write.guards) + len(call.write.operations)


def encode_call(call: kv.PipeCall) -> bytes:
    message: bytes = kv.PipeRequest(calls=(call,)).SerializeToString()
    if len(message) <= BATCH_BYTES:
        return message
    if parts_of(call) > PARTS_MAX:
        raise Failure(Code.INVALID_ARGUMENT, "the request has over 10,000 keys or steps; split it")
    return check_size(message)


class Pipe:
    """It holds a call only while its caller waits, and one rollback for each transaction. So the
    callers bound its queue. Once its link is retired, it ends with its last call or transaction."""

    def __init__(self, link: Link, hints: str) -> None:
        self.link = link
        self.broken = False
        self.ended = asyncio.Event()
        self.cluster = self.node = 0  # as the server names itself; a router has neither
        self.methods: list[str] = []  # the unary ones that its server takes
        self.takes_transactions = False  # until its server says so
        self.messages = 0  # received so far
        self.on_serving: Callable[[], None] | None = None  # the server does other calls meanwhile
        self._why_broken = ""
        self._has_headers = asyncio.Event()
        self._loop = asyncio.get_running_loop()
        headers = (("flotilla-hints", hints), ("flotilla-program", str(os.getpid())))
        self._stream = Stream(link, KEY_VALUE + "Pipe", headers=headers)
        self._ids = itertools.count(1)
        self._waiting: dict[int, asyncio.Future[kv.PipeReply]] = {}
        self._timers: dict[int, asyncio.TimerHandle] = {}  # of the calls that wait
        self._patience: dict[int, tuple[float, float]] = {}  # with heartbeats: silence, deadline
        self._transactions: dict[int, int] = {}  # the open ones, with the last call of each
        self._unsent: dict[int, bytes] = {}
        self._has_unsent = asyncio.Event()
        self._tasks = [asyncio.create_task(self._send()), asyncio.create_task(self._receive())]
        link.on_retired = self._end_if_idle

    async def call(self, call: kv.PipeCall, timeout_s: float) -> kv.PipeReply:
        call.timeout_us = int(timeout_s * 1e6) + 1
        return check_reply(await self._wait(self._enqueue(call), timeout_s + GRACE_S))

    async def call_unary(self, method: str, request: bytes, timeout_s: float) -> bytes:
        """As Link.call, for one of `methods`. The server answers ahead of the deadline."""
        call = kv.PipeCall(unary=kv.UnaryCall(method=method, request=request),
                           timeout_us=int(timeout_s * 1e6) + 1)
        try:
            reply = await self._wait(self._enqueue(call), timeout_s)
        except Failure as failure:
            raise unanswered(failure) from None
        if reply.code == 0:
            return reply.unary
        raise Failure(CODES.get(reply.code, Code.UNKNOWN), f"{self.link.address}: {reply.text}",
                      reply.reason != kv.REASON_NOT_WRITTEN, reply.retry_after_us / 1e6,
                      REASONS.get(reply.reason, ""))

    def open_transaction(self) -> int:
        """Returns its number. It must be closed."""
        number = next(self._ids)
        self._transactions[number] = 0
        return number

    async def call_transact(self, call: kv.PipeCall, timeout_s: float, first_s: float,
                            silence_s: float) -> kv.PipeReply:
        """The server may be silent for `first_s`, and for `silence_s` after each heartbeat."""
        if self.broken:
            raise Failure(Code.UNAVAILABLE, self._why_broken)
        self._transactions[call.transact.transaction] = number = self._enqueue(call)
        self._patience[number] = silence_s, self._loop.time() + timeout_s
        try:
            reply = await self._wait(number, min(first_s, timeout_s))
        except Failure as failure:
            raise unanswered(failure) from None
        finally:
            del self._patience[number]
        return check_reply(reply)

    def close_transaction(self, number: int, roll_back: bool) -> None:
        """Its call fails, if it has one. Nobody waits for the answer to the rollback."""
        last_call = self._transactions.pop(number)
        if self.broken or self._loop.is_closed():
            return
        if last_call in self._waiting:
            self._fail(last_call, self.link.failure(Code.UNAVAILABLE, "the call was cancelled"))
        if roll_back and last_call:
            self._enqueue(kv.PipeCall(transact=kv.TransactCall(transaction=number)))
        self._end_if_idle()

    def _enqueue(self, call: kv.PipeCall) -> int:
        call.id = number = next(self._ids)
        self._unsent[number] = encode_call(call)
        self._has_unsent.set()
        return number

    async def _wait(self, number: int, timeout_s: float) -> kv.PipeReply:
        reply: asyncio.Future[kv.PipeReply] = self._loop.create_future()
        self._waiting[number] = reply
        self._timers[number] = self._loop.call_later(timeout_s, self._time_out, number)
        try:
            return await reply
        finally:
            self._timers.pop(number).cancel()
            del self._waiting[number]
            self._unsent.pop(number, None)
            self._end_if_idle()

    def _take_heartbeat(self, number: int) -> None:
        silence_s, deadline = self._patience[number]
        self._timers[number].cancel()
        self._timers[number] = self._loop.call_at(min(self._loop.time() + silence_s, deadline),
                                                  self._time_out, number)

    async def is_taken(self, timeout_s: float) -> bool:
        """Waits until the server has named itself."""
        with contextlib.suppress(TimeoutError):
            async with Timeout(timeout_s):
                await self._has_headers.wait()
        return self._has_headers.is_set() and not self.broken

    def _end_if_idle(self) -> None:
        if not (self._waiting or self._transactions or self.broken or self.link.is_open()):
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
        self.broken, self._why_broken = True, self._why_broken or str(cause)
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
            self.takes_transactions = headers.get("flotilla-transactions") == "1"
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
                    if not waiter or waiter.done():
                        continue
                    if reply.id in self._patience and reply.transact.heartbeat:
                        self._take_heartbeat(reply.id)
                    else:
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
