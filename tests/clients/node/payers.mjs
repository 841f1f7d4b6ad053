// payers.mjs LEDGER CALLERS ROUNDS makes concurrent transfers; see tests/clients/README.md.
// It leaves its client open, which must not keep Node running.
import assert from "node:assert/strict";

import { Client, Invalid } from "../../../clients/node/dist/index.js";

const [name, callers, rounds] = process.argv.slice(2);
const books = new Client(undefined, { timeoutMs: 120_000 }).ledger(name);
const legs = { bank: -1, ada: 1 };

await Promise.all(Array.from({ length: Number(callers) }, async (_, caller) => {
  for (let round = 0; round < Number(rounds); round++) {
    const id = `${caller}-${round}`;
    assert.equal((await books.transfer(id, legs)).id, id);
  }
  await books.authorize(`${caller}-held`, legs);
  await books.void(`${caller}-held`);
  await assert.rejects(books.transfer("lopsided", { bank: -1 }), Invalid);
}));
