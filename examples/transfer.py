#!/usr/bin/python3
"""Moves an amount from one account to another, if the first has so much.

    transfer.py ADDRESS FROM TO AMOUNT [CERTS_DIR]

CERTS_DIR is made by `flotilla cert create-client`; without it the connection is plaintext.
Transaction and run() are meant to be copied."""

import itertools
import pathlib
import queue
import random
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
    """Not committed; or UNKNOWN, which settle() ends with txn.request_id and txn.anchor."""

    def __init__(self, txn, outcome):
        super().__init__(f"{Outcome.State.Name(outcome.state)}: {outcome.text}")
        self.txn, self.outcome = txn, outcome


class Transaction:
    """One stream. Leaving the `with` block without commit() rolls back."""

    def __init__(self, store, timeout_s=60, **options):
        self.store = store
        self.request_id = self.anchor = b""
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
    """COMMITTED or ABORTED, for good; UNKNOWN if nobody could tell in time."""
    question = kv.OutcomeRequest(request_id=request_id, anchor=anchor)
    for _ in attempts(timeout_s):
        try:
            outcome = store.Status(question, timeout=10)
        except grpc.RpcError as error:
            outcome = Outcome(state=Outcome.UNKNOWN, text=error.details())
        if outcome.state != Outcome.UNKNOWN:
            break
    return outcome


def run(store, body, timeout_s=60, request_id=None, **options):
    """Runs body(txn) until it commits; under one request id, so once at most. Returns its result
    and the attempts. The result is None if an earlier attempt had committed, unheard."""
    request_id = request_id or uuid.uuid4().hex.encode()
    unheard = None
    for attempt in attempts(timeout_s):
        try:
            with Transaction(store, timeout_s, request_id=request_id, **options) as txn:
                result = body(txn)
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
    return None, attempt


def move(txn, source, target, amount):
    balance = int(txn.get(source) or 0)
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
    with connect(address, *certs_dir) as channel:
        moved, count = run(kv_pb2_grpc.KeyValueStub(channel),
                           lambda txn: move(txn, source.encode(), target.encode(), int(amount)))
    said = {True: "moved", False: "not covered", None: "committed by an earlier attempt"}[moved]
    print(f"{said}, attempts: {count}")
    return 1 if moved is False else 0


if __name__ == "__main__":
    sys.exit(main())
