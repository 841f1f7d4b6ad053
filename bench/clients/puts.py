"""puts.py etcd3|blocking|asyncio ADDRESS IN_FLIGHT SECONDS: prints the puts per second."""

import asyncio
import concurrent.futures
import importlib
import os
import random
import sys
import time
from collections.abc import Callable, Iterator

import flotilla

WARM_UP_S = 2
KEYS = 20000
VALUE_BYTES = 256


class Load:
    def __init__(self, in_flight: int, seconds: int) -> None:
        self.begin = time.monotonic() + WARM_UP_S
        self.end = self.begin + seconds
        self.counts = [0] * in_flight
        self.values = [os.urandom(VALUE_BYTES) for _ in range(KEYS)]

    def pairs(self, caller: int) -> Iterator[tuple[str, bytes]]:
        while time.monotonic() < self.end:
            number = random.randrange(KEYS)
            yield f"kv/{number}", self.values[number]
            self.counts[caller] += self.begin <= time.monotonic() < self.end

    def run_threads(self, put: Callable[[str, bytes], object]) -> None:
        def call(caller: int) -> None:
            for key, value in self.pairs(caller):
                put(key, value)
        with concurrent.futures.ThreadPoolExecutor(len(self.counts)) as pool:
            list(pool.map(call, range(len(self.counts))))

    async def run_tasks(self, address: str) -> None:
        async def call(caller: int) -> None:
            for key, value in self.pairs(caller):
                await db.put(key, value)
        async with flotilla.AsyncClient(address) as db:
            await asyncio.gather(*map(call, range(len(self.counts))))


def main() -> None:
    client, address, in_flight, seconds = sys.argv[1:]
    load = Load(int(in_flight), int(seconds))
    if client == "asyncio":
        asyncio.run(load.run_tasks(address))
    else:
        with (flotilla.Client(address) if client == "blocking"
              else importlib.import_module("etcd3").client(*address.split(":"))) as db:
            load.run_threads(db.put)
    print(sum(load.counts) / int(seconds))


if __name__ == "__main__":
    main()
