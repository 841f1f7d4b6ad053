"""A plaintext gRPC proxy on loopback that loses one chosen message, and its connection with it.
It can also delay answers."""

import contextlib
import socket
import threading
import time

import cluster

PREFACE_BYTES = 24
HEADER_BYTES = 9
STREAM_ID = slice(5, 9)  # of a header; 0 is the connection itself
DATA = 0


class Dropper:
    def __init__(self, target_port):
        self.target_port = target_port
        self.listener = socket.create_server(("127.0.0.1", cluster.free_port()))
        self.address = "127.0.0.1:%d" % self.listener.getsockname()[1]
        self.lock = threading.Lock()
        self.passed = {"request": 0, "answer": 0}
        self.swallows = False  # all messages vanish, while connections stay and answer pings
        self.latency_s = 0  # of each answer
        self.requests = []  # what has passed
        self.hold_after = None  # answers are held once a request has these bytes
        self.held = None  # a list of (sink, frame), while answers are held
        self.drop(None, 0)
        threading.Thread(target=self._accept, daemon=True).start()

    def drop(self, kind, number, for_good=False):
        """The "request" or "answer" with this number from now; `for_good`, all after it too."""
        with self.lock:
            self.kind, self.left, self.for_good, self.dropped = kind, number, for_good, False

    def heal(self):
        """Returns whether the message was dropped."""
        dropped = self.dropped
        self.drop(None, 0)
        return dropped

    def hold_answers(self):
        """Connections stay, and answer pings."""
        with self.lock:
            self.held = []

    def hold_answers_after(self, text):
        self.hold_after = text.encode()

    def pass_answers(self):
        with self.lock:
            for sink, frame in self.held:
                with contextlib.suppress(OSError):  # its client has left
                    sink.sendall(frame)
            self.held = None

    def requests_with(self, text):
        return sum(text.encode() in request for request in list(self.requests))

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def _passes(self, kind):
        with self.lock:
            self.left -= kind == self.kind
            if (kind == self.kind and self.left == 0) or (self.dropped and self.for_good):
                self.dropped = True
                return False
            self.passed[kind] += 1
            return True

    def _send(self, sink, kind, header, body):
        if header[3] == DATA and kind == "request":
            self.requests.append(body)
            if self.hold_after and self.hold_after in body:
                self.hold_after = None
                self.hold_answers()
        elif header[3] == DATA and self.latency_s:
            time.sleep(self.latency_s)
        with self.lock:
            if self.held is not None and kind == "answer" and any(header[STREAM_ID]):
                self.held.append((sink, header + body))
                return
        sink.sendall(header + body)

    def _accept(self):
        with contextlib.suppress(OSError):  # closed
            while True:
                caller, _ = self.listener.accept()
                threading.Thread(target=self._serve, args=(caller,), daemon=True).start()

    def _serve(self, caller):
        with caller, socket.create_connection(("127.0.0.1", self.target_port)) as target:
            answers = threading.Thread(target=self._copy, args=(target, caller, "answer"),
                                       daemon=True)
            answers.start()
            self._copy(caller, target, "request")
            answers.join()

    def _copy(self, source, sink, kind):
        with contextlib.suppress(OSError), source.makefile("rb") as frames:
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if kind == "request":
                sink.sendall(frames.read(PREFACE_BYTES))
            while len(header := frames.read(HEADER_BYTES)) == HEADER_BYTES:
                body = frames.read(int.from_bytes(header[:3], "big"))
                if header[3] == DATA and body and not self._passes(kind):
                    break
                if not (header[3] == DATA and self.swallows):
                    self._send(sink, kind, header, body)
        for end in source, sink:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
