"""A proxy that passes all bytes on at once, and delivers some of the gRPC requests again, late."""

import contextlib
import random
import re
import socket
import threading
import time
from collections.abc import Callable, Iterator
from typing import BinaryIO, NamedTuple

import grpc
import hpack

import cluster

SHARE = 0.3  # of the requests
DELAY_S_MAX = 4
DELIVERY_S_MAX = 1
# Reads, and streams whose messages mean nothing alone. A method that is new gets duplicates.
NEVER_AGAIN = re.compile(r"/(Get\w*|List\w*|\w*Statement|Scan|Status|Role|Timestamps|Watch"
                         r"|Transact)$")
PREFACE_BYTES, FRAME_HEAD_BYTES, MESSAGE_HEAD_BYTES = 24, 9, 5
DATA, HEADERS = 0, 1


class Request(NamedTuple):
    headers: dict[str, str]
    message: bytes


def frames(client: BinaryIO) -> Iterator[tuple[bytes, list[Request]]]:
    """Each HTTP/2 frame, with the requests that it completes. Our clients pad no frame."""
    decoder = hpack.Decoder()
    streams: dict[bytes, tuple[dict[str, str], bytearray]] = {}
    yield client.read(PREFACE_BYTES), []
    while len(head := client.read(FRAME_HEAD_BYTES)) == FRAME_HEAD_BYTES:
        kind, stream, body = head[3], head[5:], client.read(int.from_bytes(head[:3], "big"))
        requests = []
        if kind == HEADERS:
            streams[stream] = dict(decoder.decode(body)), bytearray()
        elif kind == DATA:
            headers, data = streams[stream]
            data += body
            while len(data) >= (end := MESSAGE_HEAD_BYTES + int.from_bytes(data[1:5], "big")):
                requests.append(Request(headers, bytes(data[MESSAGE_HEAD_BYTES:end])))
                del data[:end]
        yield head + body, requests


class Duplicates:
    """The requests that are still on their way, of all proxies."""

    def __init__(self, seed: int) -> None:
        self.answered = 0
        self._random = random.Random(seed)
        self._waiting: list[tuple[float, str, Request]] = []
        self._delivering = threading.Lock()
        threading.Thread(target=self._keep_delivering, daemon=True).start()

    def consider(self, address: str, request: Request) -> None:
        if not NEVER_AGAIN.search(request.headers[":path"]) and self._random.random() < SHARE:
            due_s = time.monotonic() + self._random.uniform(0, DELAY_S_MAX)
            self._waiting.append((due_s, address, request))

    def deliver(self, within_s: float = DELAY_S_MAX) -> None:
        """Those that are due so soon; by default all."""
        with self._delivering:
            due = [each for each in self._waiting if each[0] <= time.monotonic() + within_s]
            channels = {address: cluster.grpc_channel(address, [("grpc.enable_http_proxy", 0)])
                        for address in {address for _, address, _ in due}}
            calls = []
            for each in sorted(due, key=lambda each: each[0]):
                self._waiting.remove(each)
                _, address, (headers, message) = each
                ours = [pair for pair in headers.items() if pair[0].startswith("flotilla-")]
                send = channels[address].stream_stream(headers[":path"])
                calls.append(send(iter([message]), DELIVERY_S_MAX, ours))
            for call in calls:
                with contextlib.suppress(grpc.RpcError):  # a duplicate may well be refused
                    self.answered += bool(list(call))
            for channel in channels.values():
                channel.close()

    def _keep_delivering(self) -> None:
        while True:
            time.sleep(0.5)
            self.deliver(within_s=0)


class LateProxy:
    """It keeps its `address` when its `target` changes. `kills_sender` is asked before each
    request passes. A sender that dies there has had no final answer, so it gets no duplicate."""

    def __init__(self, duplicates: Duplicates) -> None:
        self.target = ""
        self.kills_sender: Callable[[], bool] = lambda: False
        self._duplicates = duplicates
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        while True:
            client, _ = self._listener.accept()
            threading.Thread(target=self._serve, args=(client, self.target), daemon=True).start()

    def _serve(self, client: socket.socket, target: str) -> None:
        host, port = target.split(":")
        with (contextlib.suppress(OSError), client, client.makefile("rb") as reader,
              socket.create_connection((host, int(port))) as server):
            for end in client, server:
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=pass_answers, args=(server, client), daemon=True).start()
            try:
                for frame, requests in frames(reader):
                    for request in requests:
                        if not self.kills_sender():
                            self._duplicates.consider(target, request)
                    server.sendall(frame)
            finally:
                server.shutdown(socket.SHUT_RDWR)


def pass_answers(server: socket.socket, client: socket.socket) -> None:
    with contextlib.suppress(OSError):
        try:
            while data := server.recv(1 << 16):
                client.sendall(data)
        finally:
            client.shutdown(socket.SHUT_RDWR)
