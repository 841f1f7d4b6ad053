"""The Python client as tests/clients/README.md describes a driver."""

import json
import os
import re
import sys

import flotilla


class GaveUp(Exception):
    pass


def own(request_id):
    return None if request_id == "-" else request_id


def legs(payer, payee, amount, key):
    """The arguments of a payment's two adds."""
    shared = {"wide": True, "note": key}
    return ({"key": payer, "delta": -int(amount), "minimum": 0, "must_exist": True, **shared},
            {"key": payee, "delta": int(amount), "escrow": True, **shared})


def span_of(word):
    """The keywords of a call that takes a span."""
    if word.startswith("("):
        return {"prefix": flotilla.tuples.prefix((word[1:-1],))}
    start, dots, end = word.partition("..")
    return {"start": start, "end": end} if dots else {"prefix": word}


def step_of(word):
    name, key, value = (word + ":").split(":")[:3]
    if name == "unchanged":
        span = span_of(key)
        return flotilla.if_unchanged(span.get("start", span.get("prefix")), int(value),
                                     end=span.get("end"))
    if name == "clear":
        return flotilla.clear(**span_of(key))
    if name in ("add", "if_version"):
        return getattr(flotilla, name)(key, int(value))
    if name in ("delete", "if_exists", "if_absent"):
        return getattr(flotilla, name)(key)
    return getattr(flotilla, name)(key, value)


def printable(key):
    return re.sub(rb"[^!-~]", b"?", key).decode()


def listed(rows):
    return " ".join(f"{printable(row.key)}={row.text}" for row in rows)


class Commands:
    def __init__(self, addresses, timeout_ms, certs_dir=None, user=None, password=None):
        self.db = flotilla.Client(addresses, timeout=int(timeout_ms) / 1000, certs_dir=certs_dir,
                                  user=user or None, password=password or None,
                                  standby=os.getenv("DRIVER_STANDBY"),
                                  client_name=os.getenv("DRIVER_NAME"))

    def put(self, key, value, lease=None):
        return self.db.put(key, value, lease=lease and int(lease)).version

    def get(self, key):
        row = self.db.get(key)
        return row and f"{row.text} {row.version}"

    def reserve(self, counter, limit, request_id):
        return self.db.write(flotilla.add(counter, 1, maximum=int(limit)),
                             request_id=own(request_id)).numbers[0]

    def clamp(self, key, low, high):
        done = self.db.write(flotilla.max(key, int(low)), flotilla.min(key, int(high)))
        return str(done.numbers[1])

    def expire(self, key, ttl_ms, request_id):
        return self.db.put(key, key, ttl=int(ttl_ms) / 1000, request_id=own(request_id)).version

    def expire_in_txn(self, row, index, ttl_ms):
        def step(txn):
            txn.insert(row, row, ttl=int(ttl_ms) / 1000)
            txn.put(index, row, ttl=int(ttl_ms) / 1000)
        self.db.transact(step)

    def clamp_in_txn(self, key, low, high):
        def step(txn):
            txn.max(key, int(low))
            txn.min(key, int(high))
        self.db.transact(step)

    def count(self, counter, request_id):
        self.db.transact(lambda txn: txn.add(counter, 1), request_id=own(request_id))

    def book(self, counter, seat, request_id):
        def take(txn):
            if txn.get(seat):
                raise GaveUp
            txn.put(seat, "taken")
            txn.add(counter, 1)
        self.db.transact(take, request_id=own(request_id))

    def increment(self, counter):
        def step(txn):
            row = txn.get(counter, for_update=True)
            txn.put(counter, str(row.number + 1 if row else 1))
        self.db.transact(step)

    def keep(self, key):
        def step(txn):
            txn.get(key, for_update=True)
            print("locked")
            txn.put(key, input())
        self.db.transact(step)

    def rewrite(self, key):
        def step(txn):
            txn.get(key)
            print("read")
            txn.put(key, input())
        self.db.transact(step)

    def write(self, *steps):
        self.db.write(*map(step_of, steps))

    def put_bulk(self, *pairs):
        return str(self.db.put_bulk(pair.split("=") for pair in pairs))

    def clear(self, span: str, key: str, to_last_key: str = "") -> str:
        done = self.db.clear(**span_of(span), idempotency_key=own(key),
                             to_last_key=bool(to_last_key))
        return "replayed" if done.replayed else ""

    def delete_span(self, span):
        self.db.delete_span(**span_of(span))

    def count_keys(self, span, at=0):
        return str(self.db.count(**span_of(span), at=int(at)))

    def estimate(self, span):
        size = self.db.estimate(**span_of(span))
        return f"{size.rows} {size.bytes}"

    def split_keys(self, span, parts):
        return " ".join(map(printable, self.db.split_keys(**span_of(span), parts=int(parts))))

    def current_version(self):
        return str(self.db.current_version())

    def rows(self, span, *words):
        options = span_of(span)
        for name, _, value in (word.partition("=") for word in words):
            options[name] = int(value) if name in ("limit", "at") else value or True
        in_txn, clear, put, delete, version = (
            options.pop(name, None) for name in ("in_txn", "clear", "put", "delete", "version"))

        def read(reader):
            if clear:
                reader.clear(**span_of(clear))
            if put:
                reader.put(put, "own")
            if delete:
                reader.delete(delete)
            rows = reader.scan(**options)
            early = version == "first" and rows.version
            text = listed(rows)
            return str(early or rows.version) if version else text
        return self.db.transact(read).value if in_txn else read(self.db)

    def scan(self, prefix):
        for number, row in enumerate(self.db.scan(prefix)):
            print(row.key.decode(), row.text)
            if number == 0 or row.text == "pause":
                input()

    def watch(self, prefix, after):
        with self.db.watch(prefix, after=int(after)) as events:
            for event in events:
                print(event.key.decode(), event.text)
                if event.text == "end":
                    break

    def snapshot(self, at: str) -> None:
        with self.db.snapshot(int(at) or None) as snapshot:
            print(snapshot.version)
            while input() != "end":
                if snapshot.error:
                    raise snapshot.error
                print("held")

    def lease(self, ttl_ms):
        return self.db.lease(int(ttl_ms) / 1000, keep_alive=False).id

    def lock(self, key, wait_ms, counter):
        with self.db.lock(key, wait=int(wait_ms) / 1000) as lock:
            print(lock.token)
            input()
            self.db.write(lock.guard, flotilla.add(counter, 1))

    def lead(self, key):
        with self.db.lock(key, ttl=3600) as lock:
            while input() != "end":
                print(str(lock.held).lower())

    def hold(self, counter, ttl_ms):
        return self.db.hold(flotilla.add(counter, 1), ttl=int(ttl_ms) / 1000).id

    def confirm(self, hold):
        self.db.confirm(int(hold))

    def release(self, hold):
        self.db.release(int(hold))

    def pay(self, payer, payee, amount, key):
        done = self.db.write(*(flotilla.add(**leg) for leg in legs(payer, payee, amount, key)),
                             idempotency_key=key, fingerprint=f"{payer} {payee} {amount}")
        return done.replayed and "replayed"

    def pay_in_txn(self, payer, payee, amount, key):
        def pay(txn):
            for leg in legs(payer, payee, amount, key):
                txn.add(**leg)
        self.db.transact(pay, idempotency_key=key, fingerprint=f"{payer} {payee} {amount}")

    def look_up(self, key):
        first = self.db.look_up(key)
        return "none" if first is None else "done" if first.done else "refused"

    def statement(self, counter):
        cursor = None
        while True:
            page = self.db.statement(counter, limit=2, cursor=cursor)
            for entry in page.entries:
                print(entry.delta, entry.sum, entry.note.decode() + " gap" * entry.gap)
            if not (cursor := page.cursor):
                return str(page.closing.sum)

    def balance(self, counter, at):
        return str(self.db.balance(counter, int(at)).sum)

    def tuple(self, text, integer):
        return flotilla.tuples.pack((text, int(integer))).hex()


def obey(arguments):
    commands = Commands(*arguments)
    with commands.db:
        for name, *words in map(str.split, sys.stdin):
            if name == "close":
                break
            try:
                print("ok", getattr(commands, name)(*words) or "")
            except GaveUp:
                print("gave-up")
            except flotilla.HistoryBroken:
                print("history-broken")
            except flotilla.Standby:
                print("standby")
            except flotilla.Ended as error:
                print("idle" if error.idle else "ended")
            except flotilla.Refused as error:
                print("refused", error.reason)
            except flotilla.Denied as error:
                print("denied", error)
            except flotilla.NotDone as error:
                print("not-done", error)
            except flotilla.Unknown as error:
                print("unknown", error)
    print("closed")


def main():
    sys.stdout.reconfigure(line_buffering=True)
    obey(sys.argv[1:])
    for arguments, environment in map(json.loads, sys.stdin):
        os.environ.clear()
        os.environ.update(environment)
        obey(arguments)


if __name__ == "__main__":
    main()
