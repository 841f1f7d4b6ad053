"""Prints the answers about a span, and the results of bulk puts, of writes with a ttl, and of long
and scoped transactions."""

import copy
import dataclasses
import pickle

import flotilla
from flotilla import insert, put


def show(result):
    copies = [copy.deepcopy(result), pickle.loads(pickle.dumps(result))]
    print(repr(result), list(dataclasses.asdict(result)), all(each == result for each in copies))


def store_total(txn):
    total = sum(1 for _ in txn.scan("seat/", lock=True))
    txn.put("taken", f"{total} {txn.get('session', snapshot=True).text}", ttl=3600)


with flotilla.Client(timeout=60, client_name="results") as db:
    print(db.put_bulk((f"seat/{number}", "free") for number in range(4)))
    print(db.count("seat/", at=db.current_version()), db.split_keys("seat/", parts=2))
    show(db.estimate("seat/"))
    try:
        db.put_bulk([("row/1", "v"), ("row/" + "2" * 5000, "v")])
    except flotilla.Incomplete as error:
        print(error.written, type(error.__cause__).__name__, isinstance(error, flotilla.Unknown))

    for _ in range(2):
        show(db.write(put("session", "ada", ttl=3600), insert("token", "t", ttl=3600),
                      idempotency_key="py-0.7.0 login"))
    for _ in range(2):
        done = db.transact(store_total, idempotency_key="py-0.7.0 total", scope="taken")
        print(done.value, done.replayed, db.get("taken").text)
    print(db.transact(lambda txn: [row.key for row in txn.scan("seat/", keys_only=True)]).value)
