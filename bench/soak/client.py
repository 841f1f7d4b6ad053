"""What the soak's loads share: calls that are seen through, and the tally of what went wrong."""

import collections
import os
import sys
import threading
import time
from typing import Any, Callable, Iterator

import grpc

CALL_S = 3.0
FINAL = (grpc.StatusCode.INVALID_ARGUMENT, grpc.StatusCode.UNIMPLEMENTED,
         grpc.StatusCode.PERMISSION_DENIED, grpc.StatusCode.FAILED_PRECONDITION)
FINDINGS = ("lost", "doubled", "overbooked", "wrong")


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def prefix_end(prefix: bytes) -> bytes:
    return prefix[:-1] + bytes([prefix[-1] + 1])


class Tally:
    """Findings, and the latencies since the last sample. Any thread."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.findings = dict.fromkeys(FINDINGS, 0)
        self.done: collections.Counter[str] = collections.Counter()
        self.latencies_ms: list[float] = []

    def find(self, kind: str, what: str) -> None:
        say(f"{kind}: {what}")
        with self.lock:
            self.findings[kind] += 1

    def compare(self, what: str, found: int, expected: int) -> None:
        if found != expected:
            self.find("lost" if found < expected else "doubled",
                      f"{what} is {found} instead of {expected}")

    def compare_rows(self, found: dict[bytes, bytes], expected: dict[bytes, bytes]) -> None:
        for key, value in expected.items():
            if found.get(key) != value:
                self.find("lost", f"{key!r} was acknowledged, and is missing or altered")
        for key in found.keys() - expected.keys():
            self.find("doubled", f"{key!r} was refused or deleted, and is there")

    def count(self, load: str, latency_s: float) -> None:
        with self.lock:
            self.done[load] += 1
            self.latencies_ms.append(1000 * latency_s)

    def take_latencies_ms(self) -> list[float]:
        with self.lock:
            taken, self.latencies_ms = self.latencies_ms, []
        return taken


class Ended(Exception):
    """A transaction has ended before its commit was sent."""


class Transaction:
    """One attempt, on a Transact stream."""

    def __init__(self, client: "Client", request_id: bytes) -> None:
        self.kv = client.kv
        self.steps: collections.deque[Any] = collections.deque()
        self.ready = threading.Semaphore(0)
        self.answers = client.store.Transact(self.requests(), timeout=4 * CALL_S)
        self.begin = self.kv.Begin(request_id=request_id, step_timeout_us=int(CALL_S * 1e6))

    def requests(self) -> Iterator[Any]:
        while self.ready.acquire() and self.steps:
            yield self.steps.popleft()

    def send(self, **step: Any) -> Any:
        self.steps.append(self.kv.TransactRequest(**step))
        self.ready.release()
        return next(self.answers)

    def step(self, **step: Any) -> Any:
        try:
            answer = self.send(**step)
        except (grpc.RpcError, StopIteration) as error:
            raise Ended from error
        if answer.outcome.state in (self.kv.Outcome.TOO_LARGE, self.kv.Outcome.INVALID):
            raise RuntimeError(answer.outcome.text)
        if answer.outcome.state != self.kv.Outcome.OPEN or answer.read.code:
            raise Ended
        return answer.read

    def commit(self) -> Any:
        try:
            return self.send(commit=self.kv.Commit()).outcome
        except (grpc.RpcError, StopIteration):
            return self.kv.Outcome(state=self.kv.Outcome.UNKNOWN)

    def close(self) -> None:
        self.ready.release()


class Client:
    """`patience_s` is below the window of request ids, beyond which a retry could apply twice."""

    def __init__(self, kv: Any, store: Any, patience_s: float, tally: Tally | None = None) -> None:
        self.kv, self.store, self.patience_s = kv, store, patience_s
        self.tally = tally or Tally()

    def insist(self, what: str, attempt: Callable[[], Any]) -> Any:
        """The first answer that is not None."""
        deadline = time.monotonic() + self.patience_s
        problem = "no decision"
        while time.monotonic() < deadline:
            try:
                if (answer := attempt()) is not None:
                    return answer
            except grpc.RpcError as error:
                if error.code() in FINAL:
                    raise
                problem = error.details()
                time.sleep(0.02)
        raise TimeoutError(f"{what} took more than {self.patience_s:.0f} s: {problem}")

    def write(self, *operations: Any) -> Any:
        request = self.kv.WriteRequest(request_id=os.urandom(16), operations=operations)
        return self.insist("a write", lambda: self.store.Write(request, timeout=CALL_S))

    def write_once(self, key: bytes, fingerprint: bytes, *operations: Any) -> Any:
        request = self.kv.WriteRequest(idempotency_key=key, fingerprint=fingerprint,
                                       operations=operations)
        return self.insist("a write", lambda: self.store.Write(request, timeout=CALL_S))

    def must_write(self, *operations: Any) -> int:
        answer = self.write(*operations)
        if answer.refusal:
            self.tally.find("wrong", f"a write to {operations[0].key!r}: {answer.text}")
        return int(answer.version)

    def add(self, key: bytes, delta: int, low: int, high: int, escrow: bool = False,
            note: bytes = b"") -> Any:
        """With a note, it leaves an entry in the key's journal."""
        return self.kv.Operation(key=key, add=self.kv.Add(
            delta=delta, minimum=self.kv.Bound(value=low), maximum=self.kv.Bound(value=high),
            escrow=escrow, journal=bool(note), note=note))

    def rows(self, prefix: bytes) -> dict[bytes, bytes]:
        """Of one moment."""
        request = self.kv.ScanRequest(start=prefix, end=prefix_end(prefix))
        found: dict[bytes, bytes] = {}
        while True:
            page = self.insist("a scan", lambda: self.store.Scan(request, timeout=CALL_S))
            found.update((row.key, row.value) for row in page.rows)
            if not page.more:
                return found
            request.page_token = page.next_page_token

    def delete_prefix(self, prefix: bytes) -> None:
        request = self.kv.DeleteSpanRequest(start=prefix, end=prefix_end(prefix))
        while (answer := self.insist(
                "a deletion", lambda: self.store.DeleteSpan(request, timeout=CALL_S))).more:
            request.start, request.as_of = answer.resume, answer.as_of

    def settle(self, request_id: bytes) -> Any:
        question = self.kv.OutcomeRequest(request_id=request_id, anchor=request_id)
        outcome = self.store.Status(question, timeout=CALL_S)
        return None if outcome.state == self.kv.Outcome.UNKNOWN else outcome

    def transact(self, prefix: bytes, body: Callable[[Transaction], Any]) -> Any:
        """Runs the body until an attempt commits, and returns what that attempt's body did."""
        def attempt() -> Any:
            request_id = prefix + os.urandom(12).hex().encode()
            transaction = Transaction(self, request_id)
            try:
                transaction.step(begin=transaction.begin)
                result = body(transaction)
                outcome = transaction.commit()
            except Ended:
                return None
            finally:
                transaction.close()
            if outcome.state in (self.kv.Outcome.TOO_LARGE, self.kv.Outcome.REFUSED):
                raise RuntimeError(outcome.text)
            if outcome.state == self.kv.Outcome.UNKNOWN:
                outcome = self.insist("a status query", lambda: self.settle(request_id))
            return [result] if outcome.state == self.kv.Outcome.COMMITTED else None
        return self.insist("a transaction", attempt)[0]
