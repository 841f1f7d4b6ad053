"""For each number that it reads, begins so many writes across ranges at once, and prints `ok`.

Their anchors begin with each of the given letters in turn."""

import asyncio
import sys

import flotilla


async def main(addresses: str, letters: str) -> None:
    async with flotilla.AsyncClient(addresses, timeout=60) as db:
        while line := await asyncio.to_thread(sys.stdin.readline):
            await asyncio.gather(*(db.write(*(
                flotilla.add(f"{letters[at % len(letters)]}-crowd", 1, escrow=True)
                for at in (number, number + 1))) for number in range(int(line))))
            print("ok", flush=True)


asyncio.run(main(*sys.argv[1:]))
