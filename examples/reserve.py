#!/usr/bin/python3
"""Reserves an amount against an issuer's limit, once, however often it runs with the same ID.

    reserve.py ADDRESS ISSUER ID AMOUNT [CERTS_DIR]

AMOUNT is a whole number above 0, such as 250000. Without CERTS_DIR the connection is plaintext."""

import os
import re
import sys
import time
from collections.abc import Callable

import flotilla.v1.kv_pb2 as kv
import flotilla.v1.kv_pb2_grpc as kv_pb2_grpc
import grpc

from transfer import connect

LIMIT = 5_000_000
ATTEMPTS = 10
NOT_WORTH_A_RETRY = (grpc.StatusCode.INVALID_ARGUMENT, grpc.StatusCode.UNIMPLEMENTED,
                     grpc.StatusCode.PERMISSION_DENIED, grpc.StatusCode.UNAUTHENTICATED)


def write(store: kv_pb2_grpc.KeyValueStub, request: kv.WriteRequest) -> kv.WriteResponse:
    """Retries until the write is done or refused. The idempotency key makes that safe."""
    send: Callable[..., kv.WriteResponse] = store.Write
    for _ in range(ATTEMPTS - 1):
        try:
            return send(request, timeout=5)
        except grpc.RpcError as error:
            if error.code() in NOT_WORTH_A_RETRY:
                raise
            time.sleep(0.5)
    return send(request, timeout=5)


def reservation(issuer: bytes, name: bytes, amount: int) -> kv.WriteRequest:
    add = kv.Add(delta=amount, minimum=kv.Bound(value=0), maximum=kv.Bound(value=LIMIT))
    row, number = b"issuer/%s/reservation/%s" % (issuer, name), b"%d" % amount
    return kv.WriteRequest(idempotency_key=name, scope=row, fingerprint=number, operations=[
        kv.Operation(key=b"issuer/%s/exposure" % issuer, add=add),
        kv.Operation(key=row, insert=number)])


def main() -> str | None:
    """Returns the error message, if there is one."""
    if len(sys.argv) not in (5, 6):
        return __doc__
    address, issuer, name, amount, *certs_dir = sys.argv[1:]
    if not name or not re.fullmatch("[1-9][0-9]{0,17}", amount):
        return __doc__
    request = reservation(os.fsencode(issuer), os.fsencode(name), int(amount))
    try:
        with connect(address, *certs_dir) as channel:
            answer = write(kv_pb2_grpc.KeyValueStub(channel), request)
    except grpc.RpcError as error:
        return f"not settled: {error.details()}; keep the ID for the next run"
    if answer.refusal == kv.REFUSAL_BOUND:
        return f"over the limit; the exposure is {answer.number}"
    if answer.refusal != kv.REFUSAL_NONE:
        return f"refused: {answer.text}"
    print(f"reserved{' before' if answer.replayed else ''};",
          f"the exposure became {answer.numbers[0]}")
    return None


if __name__ == "__main__":
    sys.exit(main())
