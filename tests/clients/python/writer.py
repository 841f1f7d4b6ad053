"""The Python client as tests/clients/README.md describes a writer."""

import itertools
import sys
import threading
import time

import flotilla


def say(line):
    sys.stdout.write(line.replace("\n", " ") + "\n")
    sys.stdout.flush()


def report(events):
    try:
        for event in events:
            say(f"event {event.key.decode().removeprefix('Python/')}")
    except flotilla.Error as error:
        say(f"watch-ended {type(error).__name__} {error}")


def book(db, number):
    key = f"Python/{number}"

    def steps(txn):
        txn.get("Python-count")
        txn.insert(key, "x")
        txn.add("Python-count", 1)

    if number % 3 == 0:
        db.transact(steps)
    else:
        db.write(flotilla.insert(key, "x"), flotilla.add("Python-count", 1))


def main(pause_s):
    with flotilla.Client() as db, db.lease(12) as lease, db.watch("Python/") as events:
        db.put("Python-lease", "x", lease=lease.id)
        threading.Thread(target=report, args=[events], daemon=True).start()
        for number in itertools.count():
            try:
                book(db, number)
                say(f"done {number}")
            except flotilla.Error as error:
                say(f"{type(error).__name__} {number} {error}")
            time.sleep(pause_s)


if __name__ == "__main__":
    main(float(sys.argv[1]))
