"""A thousand transactions are inside their functions at once."""

import asyncio

import flotilla

COUNT = 1000


async def main():
    async def book(key):
        async def body(txn):
            await txn.get(key)
            inside.add(key)
            if len(inside) == COUNT:
                everyone.set()
            await everyone.wait()
            txn.add(key, 1)
        await db.transact(body)

    inside, everyone = set(), asyncio.Event()
    async with flotilla.AsyncClient(timeout=90) as db:
        await asyncio.gather(*(book(f"seat/{n}") for n in range(COUNT)))
        print(sum([row.number async for row in db.scan("seat/")]))

asyncio.run(main())
