"""payers.py LEDGER CALLERS ROUNDS makes concurrent transfers; see tests/clients/README.md."""

import concurrent.futures
import sys
import unittest

import flotilla

LEGS = {"bank": -1, "ada": 1}


def main(name: str, callers: int, rounds: int) -> None:
    def pay(caller: int) -> None:
        for number in range(rounds):
            assert books.transfer(f"{caller}-{number}", LEGS).id == f"{caller}-{number}"
        books.authorize(f"{caller}-held", LEGS)
        books.void(f"{caller}-held")
        with unittest.TestCase().assertRaises(flotilla.Invalid):
            books.transfer("lopsided", {"bank": -1})

    with flotilla.Client(timeout=120) as db, concurrent.futures.ThreadPoolExecutor(callers) as pool:
        books = db.ledger(name)
        list(pool.map(pay, range(callers)))


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]), int(sys.argv[3]))
