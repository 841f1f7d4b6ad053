"""The work two-ranges of transact/ from asyncio, with the same flags, values and line of JSON."""

import argparse
import asyncio
import contextlib
import json
import os
import random
import time
from collections.abc import Awaitable, Callable
from typing import Any

import asyncpg

import flotilla

COUNT_BYTES = 8

Change = Callable[[list[str]], Awaitable[None]]


class Load:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.filler = os.urandom(1 << 20)
        self.done = self.runs = 0  # with the warm-up
        self.latencies_s: list[float] = []

    def draw_keys(self) -> list[str]:
        size = self.options.rows // self.options.ranges
        return [f"{self.options.table}/{number * size + random.randrange(size):08}"
                for number in sorted(random.sample(range(self.options.ranges), 2))]

    def raised(self, value: bytes) -> bytes:
        count = int.from_bytes(value[:COUNT_BYTES], "big") + 1
        at = random.randrange(len(self.filler) - len(value))
        return count.to_bytes(COUNT_BYTES, "big") + self.filler[at + COUNT_BYTES:at + len(value)]

    async def on_flotilla(self, stack: contextlib.AsyncExitStack) -> list[Change]:
        db = await stack.enter_async_context(
            flotilla.AsyncClient(self.options.addresses.split(","), timeout=60))

        async def change(keys: list[str]) -> None:
            async def function(txn: flotilla.AsyncTransaction) -> None:
                self.runs += 1
                for key, row in zip(keys, await txn.get_many(keys)):
                    assert row, f"{key} is missing"
                    txn.put(key, self.raised(row.value))
            await db.transact(function)
        return [change for _ in range(self.options.callers)]

    async def on_postgresql(self, stack: contextlib.AsyncExitStack) -> list[Change]:
        table = self.options.table
        lock = f"select key, value from {table} where key = any($1) order by key for no key update"
        update = f"update {table} set value = $2 where key = $1"

        def change_over(db: Any) -> Change:
            stack.push_async_callback(db.close)

            async def change(keys: list[str]) -> None:
                self.runs += 1
                async with db.transaction():
                    rows = await db.fetch(lock, keys)
                    await db.executemany(update, [(key, self.raised(value)) for key, value in rows])
            return change
        address = f"postgres://postgres@{self.options.addresses}/postgres"
        return [change_over(await asyncpg.connect(address, ssl=False))
                for _ in range(self.options.callers)]

    async def call(self, change: Change, begin: float) -> None:
        end = begin + self.options.seconds
        while (sent := time.monotonic()) < end:
            await change(self.draw_keys())
            self.done += 1
            if begin < (answered := time.monotonic()) < end:
                self.latencies_s.append(answered - sent)

    async def measure(self) -> dict[str, float]:
        connect = self.on_flotilla if self.options.system == "flotilla" else self.on_postgresql
        async with contextlib.AsyncExitStack() as stack:
            changes = await connect(stack)
            before_s, begin = time.process_time(), time.monotonic() + self.options.warm_up
            await asyncio.gather(*(self.call(change, begin) for change in changes))
            spent_s = time.process_time() - before_s
        latencies_s = sorted(self.latencies_s)
        if not latencies_s:
            raise SystemExit("no operation was done in time")
        return {"done": self.done, "conflicts": self.runs - self.done, "written": 2 * self.done,
                "per_s": len(latencies_s) / self.options.seconds,
                "p50_ms": latencies_s[len(latencies_s) // 2] * 1e3,
                "p99_ms": latencies_s[len(latencies_s) * 99 // 100] * 1e3,
                "generator_cpu_us": spent_s / self.done * 1e6}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for kind, flags in ((str, "system addresses table work"), (int, "rows ranges bytes callers"),
                        (float, "warm-up seconds")):
        for flag in flags.split():
            parser.add_argument(f"-{flag}", type=kind, required=True)
    print(json.dumps(asyncio.run(Load(parser.parse_args()).measure())))


if __name__ == "__main__":
    main()
