// Prints, serializes and compares the results of card payments, of reports, and of histories.
import { inspect, isDeepStrictEqual } from "node:util";

import { Client } from "flotilla-client";

inspect.defaultOptions.breakLength = Infinity;
inspect.defaultOptions.compact = 10;
const TIMES = /\d{4}-\d\d-\d\dT[\d:.]+Z/g;
const LEGS = { ada: -100, hotel: 100 };

function show(...results) {
  for (const each of results) {
    console.log(`${inspect(each)}\n  ${JSON.stringify(each)}`.replace(TIMES, "TIME"),
      isDeepStrictEqual(each, { ...each }));
  }
}

const db = new Client(undefined, { timeoutMs: 60_000 });
const cards = db.ledger("js-0.6.0");
await cards.open("bank", "EUR", { floor: "none" });
for (const id of ["ada", "promo", "hotel"]) {
  await cards.open(id, "EUR", { data: id, changeId: `open ${id}` });
}
await cards.transfer("fund", { bank: -5050, ada: 5000, promo: 50 });
await cards.authorize("stay", LEGS, { expiresInMs: 3_600_000 });
show(await cards.adjust("night", "stay", { legs: LEGS, expiresInMs: 7_200_000 }),
  await cards.post("room", "stay", { legs: LEGS, keepOpen: true }), await cards.lookUp("stay"),
  await cards.post("tip", "stay", { legs: { ada: -120, hotel: 120 }, mayExceed: true }),
  await cards.transfer("order", { promo: { upTo: 80 }, ada: "rest", hotel: 80 }),
  await cards.freeze("ada", { changeId: "freeze" }),
  await cards.freeze("ada", { changeId: "freeze" }),
  await cards.transfer("offline", LEGS, { forced: true }), ...await cards.changes("ada").toArray(),
  await cards.trialBalance(["a"]), ...await cards.accounts("", { ids: ["hotel"] }).toArray(),
  ...await cards.statement("promo", { withTransfers: true }).toArray(),
  ...await cards.batch([{ id: "payout", legs: { hotel: "all", bank: "rest" } }]));
const period = cards.transfers({ withPending: true });
console.log((await period.toArray()).map((each) => each.id).sort(), period.exact);
db.close();
