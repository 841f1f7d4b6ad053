"""Transfers through examples/wallet/go, beside those of a crowd of Python payers."""

import concurrent.futures
import contextlib
import random
import subprocess
import threading

from books import Payment
from go_programs import go_program
from payers import COIN, NAMES, SHOP
from wallet import BANK, transfer_legs
from writers import launch

PROGRAM = go_program("examples/wallet/go")
PAUSE_S = 0.05


class GoPayer:
    def __init__(self, address):
        self.address, self.payments = address, []

    def _keep_paying(self, child, over):
        while not over.wait(PAUSE_S):
            one, other = random.sample(NAMES, 2)
            payer, payee = random.choice([(BANK, one), (one, other), (one, SHOP)])
            payment = Payment(f"Go-{self.address}-{len(self.payments)}", payer, payee,
                              random.randrange(COIN, 30 * COIN), "transfers")
            print(payment.id, payer, payee, payment.amount, file=child.stdin, flush=True)
            answer = child.stdout.readline().strip()
            if answer == f"{payment.id} paid":
                payment.note_done("paid", payment.id, transfer_legs(payer, payee, payment.amount))
            else:
                assert answer == f"{payment.id} declined insufficient_funds", answer
            self.payments.append(payment)

    @contextlib.contextmanager
    def paying(self):
        over = threading.Event()
        with (launch([PROGRAM], self.address, stdin=subprocess.PIPE) as child,
              concurrent.futures.ThreadPoolExecutor(1) as pool):
            payer = pool.submit(self._keep_paying, child, over)
            try:
                yield
            finally:
                over.set()
                concurrent.futures.wait([payer], timeout=60)
                child.kill()
            payer.result()
