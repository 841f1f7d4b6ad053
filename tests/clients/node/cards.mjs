// A card product; see ../README.md.
import { Client } from "../../../clients/node/dist/index.js";

const db = new Client(process.argv[2], { timeoutMs: 120_000 });
const book = db.ledger(process.argv[3]);
const pays = (amount) => ({ cash: -amount, shop: amount });
const print = (...words) => console.log(words.join(" "));

const bread = await book.transfer(
  "bread", { promo: { upTo: 800 }, cash: "rest", shop: 800 }, { data: "bakery" });
print("chosen", ...bread.legs.map((leg) => leg.amount));

await book.authorize("hotel", pays(200));
await book.adjust("longer", "hotel", { legs: pays(200), expiresInMs: 3_600_000 });
const { version: at } = await book.post("night", "hotel", { legs: pays(100), keepOpen: true });
const hotel = await book.lookUp("hotel");
print("remaining", hotel.remaining[0].amount, "postings", hotel.postings.length,
  "adjustments", hotel.adjustments.length);
await book.post("bill", "hotel", { legs: pays(450), mayExceed: true });

const outcomes = await book.batch([
  ...Array.from({ length: 1000 }, (_, n) => ({ id: `bonus-${n}`, legs: { bank: -1, promo: 1 } })),
  { id: "sweep", legs: { shop: "all", bank: "rest" } },
]);
print("batch", outcomes.filter((each) => !each.error).length,
  "swept", outcomes.at(-1).transfer.legs[0].amount);
await book.reverse("chargeback", "bread", { forced: true });
print("overdrawn", (await book.account("shop")).posted);

const [cash] = await book.accounts("", { ids: ["cash", "nobody"], at }).toArray();
print("named", cash.posted, "pending", (await book.pending("cash", { at }).toArray()).length);
const balance = await book.trialBalance(["c"], { at });
for (const { prefix, debits, credits, held } of balance.totals) {
  print(`total '${prefix}' debits ${debits} credits ${credits} held ${held}`);
}
print("moment", Number(balance.at === at), "exact", Number(balance.exact));
const period = book.transfers({ after: at });
print("period", (await period.toArray()).length, "exact", Number(period.exact));
const [entry] = await book.statement("shop", { withTransfers: true }).toArray();
print("statement", entry.record.data);
await db.close();
