"""Prints, serializes and compares results under idempotency keys, and reads those without."""

import copy
import dataclasses
import pickle

import flotilla
from flotilla import Committed, Hold, Written, add


def copies(result):
    return (result, copy.deepcopy(result), pickle.loads(pickle.dumps(result)),
            dataclasses.replace(result))


with flotilla.Client(timeout=60) as db:
    written = db.write(add("n", 2), idempotency_key="py-write", result="paid")
    hold = db.hold(add("n", 1), ttl=60, idempotency_key="py-hold", result="held")
    committed = db.transact(lambda txn: txn.get("n").text, idempotency_key="py-transact")
    for each in (written, hold, committed, db.write(add("n", 5), idempotency_key="py-write"),
                 db.confirm(hold.name, idempotency_key="py-confirm"), db.hold_status(hold.id),
                 db.outcome("py-never", "n")):
        fields = dataclasses.asdict(each)
        print(fields, each.__match_args__)
        print({*copies(each), type(each)(**fields)}, len(set(map(repr, copies(each)))))
    print(vars(committed), isinstance(hold, Hold), isinstance(hold, Written))
    print(written == Written(written.version, (2,), False, result=b"paid"),
          written == Written(written.version, (2,), False),
          committed == Committed("3", committed.version, False, result=b"3"))

    hold = db.hold(add("n", 1), ttl=60)
    for each in db.put("k", ""), hold, db.transact(lambda txn: 1):
        print({(one.result, one.steps_differed, getattr(one, "state", "")) for one in copies(each)},
              each == dataclasses.replace(each, result=b""), dataclasses.replace(each, result=b"x"))
    print(hold == Hold(hold.version, (4,), False, hold.id, state="open"))
    db.release(hold.id)
