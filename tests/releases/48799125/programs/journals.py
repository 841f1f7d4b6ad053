"""Prints, serializes and compares the results of journals, holds and look-ups."""

import copy
import dataclasses
import pickle

import flotilla
from flotilla import Hold, add, insert, put

COIN = 10**30


def show(result):
    copies = (result, copy.deepcopy(result), pickle.loads(pickle.dumps(result)),
              dataclasses.replace(result))
    print(result, dataclasses.asdict(result), result.__match_args__, len(set(copies)), sep="\n  ")


with flotilla.Client(timeout=60) as db:
    print(f"{db.write(add('wide', COIN, wide=True), flotilla.max('high', 3)).numbers[0]:_}")
    first = db.write(add("py", 5, note="rent"), idempotency_key="py-rent", fingerprint="5")
    hold = db.hold(add("py", -2, minimum=0, note="held"), ttl=60, on_release=[insert("py", "")],
                   on_lapse=[put("late", "")], give_back_ignores_bounds=True)
    for each in db.holds():
        if each.id == hold.id:
            show(dataclasses.replace(each, time_left=0.0))
    print(db.release(hold.id))
    status = db.hold_status(hold.id)
    print(status.steps_skipped, isinstance(status, flotilla.HoldStatus))
    page = db.statement("py")
    for each in (first, hold, status, page, db.balance("py", first.version),
                 db.look_up("py-rent")):
        show(each)
    print(db.look_up("py-unused"), page.entries[0].time.tzinfo,
          type(db.statement("py", limit=1).cursor))
    print(hold == Hold(hold.version, (3,), False, hold.id), hold.state)

    for steps, options in (([add("typo", 1, must_exist=True)], {}),
                           ([], {"hold_ends": [flotilla.confirm(hold.id)]}),
                           ([add("py", 6)], {"idempotency_key": "py-rent", "fingerprint": "6"})):
        try:
            db.write(put("k", ""), *steps, **options)
        except flotilla.Refused as error:
            print(error.reason, error.key, error.state, error.replayed)

    key = flotilla.tuples.pack(("py", 17, b"\0", None))
    db.put(key, "")
    print(key, [flotilla.tuples.unpack(row.key) for row in db.scan(flotilla.tuples.pack(("py",)))])
