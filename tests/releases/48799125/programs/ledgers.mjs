// Prints, serializes and compares the results and errors of a ledger, and of keys with a scope.
import { inspect, isDeepStrictEqual } from "node:util";

import { add, Client, ifExists } from "flotilla-client";

inspect.defaultOptions.breakLength = Infinity;
inspect.defaultOptions.compact = 10;
const TIMES = /\d{4}-\d\d-\d\dT[\d:.]+Z/g;
const LEGS = { ada: -100, bank: 100 };
const MUCH = { ada: -9000, bank: 9000 };

function show(...results) {
  for (const each of results) {
    console.log(`${inspect(each)}\n  ${JSON.stringify(each)}`.replace(TIMES, "TIME"),
      isDeepStrictEqual(each, { ...each }));
  }
}

const shapeOf = (error) => JSON.stringify({ ...error.toJSON(), message: "" });

const db = new Client(undefined, { timeoutMs: 60_000 });
const shop = db.ledger("js-0.5.0");
show(await shop.open("bank", "EUR", { floor: "none" }),
  await shop.open("ada", "EUR", { ceiling: 9000, data: "Ada" }),
  await shop.update("ada", { floor: -5 }), await shop.freeze("ada"), await shop.unfreeze("ada"),
  await shop.open("yen", "JPY"), await shop.closeAccount("yen"),
  await shop.transfer("fund", { bank: -5000, ada: 5000 }, { data: "first" }),
  await shop.authorize("ride", LEGS, { expiresInMs: 3_600_000 }),
  ...await shop.pending("ada").toArray(), await shop.account("ada"),
  await shop.post("fare", "ride"), await shop.post("fare", "ride"),
  await shop.authorize("off", LEGS), await shop.void("off"),
  await shop.reverse("back", "fund", { legs: LEGS }), await shop.lookUp("fund"),
  await shop.lookUp("ride"), ...await shop.accounts("b").toArray());
const statement = shop.statement("ada", { withPending: true });
show(...await statement.toArray(), statement.closing);
console.log(statement.currency, statement.decimals, statement.exact, statement.cursor,
  await shop.account("nobody"), await shop.lookUp("unused"));

for (const each of await shop.batch([
  { id: "one", legs: LEGS }, { id: "much", legs: MUCH }, { id: "fund", legs: LEGS },
  { id: "uneven", legs: { ada: -1, bank: 2 } },
])) {
  console.log({ ...each, error: each.error && shapeOf(each.error) });
}
const past = { id: "past", legs: { a: -1, b: 1 }, time: new Date("2024-01-15") };
show(await shop.lookUp("much"), await shop.open("a", "EUR", { importing: true }),
  await shop.open("b", "EUR", { importing: true }), ...await shop.importTransfers([past]),
  await shop.seal("a"), await shop.lookUp("past"));

for (const call of [
  () => shop.transfer("much", MUCH), () => shop.transfer("fund", LEGS),
  () => shop.transfer("guarded", LEGS, { also: [ifExists("absent")] }),
  () => shop.void("ride"), () => shop.freeze("nobody"),
]) {
  console.log(await call().catch(shapeOf));
}

const scoped = { idempotencyKey: "js-scoped", scope: "js-payer" };
show(await db.write([add("js-payer", 5)], scoped), await db.write([add("js-payer", 5)], scoped),
  await db.lookUp("js-scoped", { scope: "js-payer" }), await db.balance("absent"));
db.close();
