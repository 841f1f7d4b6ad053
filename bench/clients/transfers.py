"""transfers.py calls|batches ADDRESSES ACCOUNTS IN_FLIGHT SECONDS: prints its figures as JSON.

It pays between the accounts of `flotilla bench payments --form transfer`. A transfer that is not
done ends it with an error."""

import asyncio
import json
import os
import random
import sys
import time
from collections.abc import Awaitable, Callable

import flotilla

BATCH = 1000


class Load:
    def __init__(self, ledger: flotilla.AsyncLedger, accounts: int) -> None:
        self.ledger = ledger
        self.accounts = [f"user-{number:06}" for number in range(accounts)]
        self.done = 0

    def draw(self) -> tuple[str, dict[str, int]]:
        payer, payee = random.sample(self.accounts, 2)
        return os.urandom(12).hex(), {payer: -50, payee: 50}

    async def call(self) -> None:
        await self.ledger.transfer(*self.draw())
        self.done += 1

    async def batch(self) -> None:
        outcomes = await self.ledger.batch(flotilla.NewTransfer(*self.draw()) for _ in range(BATCH))
        if refused := [outcome for outcome in outcomes if not outcome.done]:
            raise RuntimeError(refused[0].text)
        self.done += BATCH


async def repeat(step: Callable[[], Awaitable[None]], end: float) -> None:
    while time.monotonic() < end:
        await step()


async def measure(form: str, addresses: str, accounts: int, in_flight: int, seconds: int) -> None:
    async with flotilla.AsyncClient(addresses, timeout=60) as db:
        load = Load(db.ledger("bench"), accounts)
        await load.ledger.account(load.accounts[0])  # it connects
        step = {"calls": load.call, "batches": load.batch}[form]
        began, processor_s = time.monotonic(), time.process_time()
        await asyncio.gather(*(repeat(step, began + seconds) for _ in range(in_flight)))
        print(json.dumps({"done": load.done, "per_s": load.done / (time.monotonic() - began),
                          "client_cpu_us": (time.process_time() - processor_s) / load.done * 1e6}))


if __name__ == "__main__":
    asyncio.run(measure(sys.argv[1], sys.argv[2], *map(int, sys.argv[3:])))
