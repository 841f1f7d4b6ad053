"""Prints, serializes, unpacks and compares results."""

import copy
import dataclasses
import json
import pickle

import flotilla
from flotilla import Committed, Hold, Written, add

with flotilla.Client(timeout=60) as db, db.watch("p") as events, db.lease(60) as lease:
    written = db.write(add("p", 2))
    hold = db.hold(add("p", 1), ttl=60)
    committed = db.transact(lambda txn: txn.get("p").text)
    results = written, hold, committed, db.confirm(hold.id), db.put("k", "", lease=lease.id)
    rows = db.get("p"), next(events), *db.scan("p")
    try:
        db.write(add("p", 1, maximum=3))
    except flotilla.Refused as error:
        loaded = pickle.loads(pickle.dumps(error))
        print(loaded.reason, loaded.key, loaded.number)

for each in *results, *rows:
    values = dataclasses.astuple(each)
    print(each, values, each.__match_args__)
    print(dataclasses.replace(each, version=7), each == dataclasses.replace(each, version=7))
    print({each, type(each)(*values), copy.deepcopy(each), pickle.loads(pickle.dumps(each))})
for each in results:
    print(json.dumps(dataclasses.asdict(each)), type(each) in (Written, Hold, Committed))
print(json.dumps(vars(committed)), Committed[str]("3", committed.version, False) == committed)
print(Written.__slots__, Written(hold.version, (3,), False) == hold)
match hold:
    case Hold(_, (total,), False, _):
        print(total)
