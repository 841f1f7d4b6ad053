#!/usr/bin/python3
"""Moves an amount from one account to another, if the first has so much.

    transfer.py ADDRESS FROM TO AMOUNT [CERTS_DIR]

CERTS_DIR is made by `flotilla cert create-client`; without it the connection is plaintext.
Transaction and run() are meant to be copied."""

import itertools
import pathlib
import queue
import random
import re
import sys
import time
import uuid

import grpc
from flotilla.v1 import kv_pb2 as kv
from flotilla.v1 import kv_pb2_grpc

Outcome = kv.Outcome
WORTH_A_RETRY = (Outcome.CONFLICT, Outcome.UNAVAILABLE, Outcome.UNKNOWN)
STATE_OF_CODE = {grpc.StatusCode.INVALID_ARGUMENT.value[0]: Outcome.INVALID,
                 grpc.StatusCode.PERMISSION_DENIED.value[0]: Outcome.DENIED,
                 grpc.StatusCode.UNAUTHENTICATED.value[0]: Outcome.DENIED}


class Failed(Exception):
    """This attempt is not committed; or UNKNOWN, which settle() ends with txn.request_id and
    txn.anchor."""

    def __init__(self, txn, outcome):
        super().__init__(f"{Outcome.State.Name(outcome.state)}: {outcome.text}")
        self.txn, self.outcome = txn, outcome


class Transaction:
    """One stream. Leaving the `with` block without commit() rolls back."""

    def __init__(self, store, timeout_s=60, **options):
        self.store = store
        self.request_id = self.anchor = b""
        self.read_key = None  # one that it has read
        self.steps = queue.SimpleQueue()
        self.answers = store.Transact(iter(self.steps.get, None), timeout=timeout_s)
        self.step(begin=kv.Begin(**options))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.steps.put(None)

    def step(self, **step):
        self.steps.put(kv.TransactRequest(**step))
        try:
            answer = next(self.answers)
            outcome, self.request_id, self.anchor = answer.outcome, answer.request_id, answer.anchor
            if outcome.state == Outcome.OPEN and answer.read.code:
                state = STATE_OF_CODE.get(answer.read.code, Outcome.UNAVAILABLE)
                outcome = Outcome(state=state, text=answer.read.text)
        except grpc.RpcError as error:
            state = STATE_OF_CODE.get(error.code().value[0], Outcome.UNAVAILABLE)
            if "commit" in step:
                state = Outcome.UNKNOWN
            outcome = Outcome(state=state, text=error.details())
        if outcome.state in (Outcome.OPEN, Outcome.COMMITTED):
            return answer
        self.steps.put(None)
        raise Failed(self, outcome)

    def get(self, key, for_update=False):
        """for_update: waits for the key's lock, which is held until the transaction ends."""
        row = self.step(get=kv.GetRequest(key=key), for_update=for_update).read.get
        self.read_key = key
        return row.value if row.found else None

    def write(self, key, **action):
        """put=VALUE, insert=VALUE, remove=kv.Remove() or add=kv.Add(...)."""
        return self.step(write=kv.WriteRequest(operations=[kv.Operation(key=key, **action)]))

    def commit(self):
        return self.step(commit=kv.Commit()).outcome


def attempts(timeout_s):
    """1, 2, 3 ... with growing random pauses, until the time is over."""
    deadline = time.monotonic() + timeout_s
    for attempt in itertools.count(1):
        yield attempt
        if time.monotonic() > deadline:
            return
        time.sleep(random.uniform(0, 0.002 * 2 ** min(attempt, 7)))


def settle(store, request_id, anchor, timeout_s=60):
    """COMMITTED, or ABORTED, which uses the id up at that anchor; UNKNOWN if nobody could tell
    in time. The anchor must be the one that the server's answers to the request have named."""
    question = kv.OutcomeRequest(request_id=request_id, anchor=anchor)
    for _ in attempts(timeout_s):
        try:
            outcome = store.Status(question, timeout=10)
        except grpc.RpcError as error:
            outcome = Outcome(state=Outcome.UNKNOWN, text=error.details())
        if outcome.absent_at_anchor:
            outcome.state = Outcome.ABORTED
        if outcome.state != Outcome.UNKNOWN:
            break
    return outcome


def has_committed(txn, key):
    """Whether an attempt under the request id of txn has committed. The question is an attempt too,
    whose guards on a readable key contradict each other. So it keeps out the attempts that have
    read before it, and leaves the id free for the next. Without a key the id must have a record."""
    guards = [kv.Guard(key=txn.anchor, anchor=2 ** 64 - 1)]
    guards += [kv.Guard(key=key, exists=exists) for exists in (True, False) if key]
    try:
        answer = txn.store.Write(kv.WriteRequest(request_id=txn.request_id, guards=guards),
                                 timeout=10)
    except grpc.RpcError as error:
        raise Failed(txn, Outcome(state=Outcome.UNKNOWN, text=error.details())) from error
    return answer.refusal == kv.REFUSAL_NONE


def run(store, body, timeout_s=60, request_id=None, **options):
    """Runs body(txn) until it commits; under one request id, so once at most. Returns its result
    and the attempts. The result is None if an earlier attempt had committed, unheard."""
    may_repeat = bool(request_id) and not (options.get("read_only") or options.get("at"))
    request_id = request_id or uuid.uuid4().hex.encode()
    unheard = None
    for attempt in attempts(timeout_s):
        try:
            # Settle a lost commit first: the body could fail on what that one wrote.
            if unheard and unheard.txn.read_key:
                if has_committed(unheard.txn, unheard.txn.read_key):
                    return None, attempt - 1
                unheard = None
            with Transaction(store, timeout_s, request_id=request_id, **options) as txn:
                try:
                    result = body(txn)
                except Failed:
                    raise
                except Exception:  # perhaps on what an earlier run wrote
                    suspect = txn.read_key and (may_repeat or unheard)
                    if suspect and has_committed(txn, txn.read_key):
                        return None, attempt
                    raise
                return None if txn.commit().replayed else result, attempt
        except Failed as failure:
            last = failure
            if failure.outcome.state == Outcome.UNKNOWN:
                unheard = failure
            if failure.outcome.state not in WORTH_A_RETRY:
                break
    if not unheard:
        raise last
    outcome = settle(store, request_id, unheard.txn.anchor)
    if outcome.state != Outcome.COMMITTED:
        raise Failed(unheard.txn, outcome) from last
    if may_repeat and not has_committed(unheard.txn, None):  # Status has found a plain write
        raise Failed(unheard.txn, Outcome(state=Outcome.REFUSED,
                                          refusal=kv.REFUSAL_REQUEST_ID_REUSED,
                                          text="the request id was used for a plain write"))
    return None, attempt


def number(text, what):
    """As the store writes it: not "2.5", "250,000" or "1_000", and within 64 bits."""
    if not re.fullmatch(rb"0|-?[1-9][0-9]{0,18}", text) or not -2 ** 63 <= int(text) < 2 ** 63:
        raise ValueError(f"{what} is not a whole number of 64 bits, in digits alone")
    return int(text)


def move(txn, source, target, amount):
    stored = txn.get(source)
    balance = 0 if stored is None else number(stored, "the balance")
    if balance < amount:
        return False
    txn.write(source, put=b"%d" % (balance - amount))
    txn.write(target, add=kv.Add(delta=amount))
    return True


def connect(address, certs_dir=None):
    if not certs_dir:
        return grpc.insecure_channel(address)
    files = (pathlib.Path(certs_dir, name) for name in ("ca.crt", "tls.key", "tls.crt"))
    credentials = grpc.ssl_channel_credentials(*(file.read_bytes() for file in files))
    return grpc.secure_channel(address, credentials)


def main():
    if len(sys.argv) not in (5, 6):
        return __doc__
    address, source, target, amount, *certs_dir = sys.argv[1:]
    try:
        amount = number(amount.encode(), "the amount")
        if amount <= 0:
            raise ValueError("the amount is not above 0")
        with connect(address, *certs_dir) as channel:
            moved, count = run(kv_pb2_grpc.KeyValueStub(channel),
                               lambda txn: move(txn, source.encode(), target.encode(), amount))
    except (Failed, ValueError) as error:
        if isinstance(error, Failed) and error.outcome.state == Outcome.UNKNOWN:
            name = error.txn.request_id.decode()
            return (f"{error}\nBefore you run it again, settle it with\n"
                    f"flotilla txn --request-id {name} --settle")
        return f"not moved: {error}"
    said = {True: "moved", False: "not covered", None: "committed by an earlier attempt"}[moved]
    print(f"{said}, attempts: {count}")
    return 1 if moved is False else 0


if __name__ == "__main__":
    sys.exit(main())
