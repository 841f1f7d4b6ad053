// Prints, serializes and compares the results of journals, holds and look-ups.
import { inspect, isDeepStrictEqual } from "node:util";

import { add, Client, insert, max, put, tuples } from "flotilla-client";

inspect.defaultOptions.breakLength = Infinity;
inspect.defaultOptions.compact = 10;
const TIMES = /\d{4}-\d\d-\d\dT[\d:.]+Z/g;
const db = new Client(undefined, { timeoutMs: 60_000 });
const wide = await db.write([add("wide", 10n ** 30n, { wide: true }), max("high", 3)]);
console.log(wide.numbers[0] === 10n ** 30n, wide.numbers[1]);
const rent = { idempotencyKey: "js-rent", fingerprint: "5" };
const first = await db.write([add("js", 5, { note: "rent" })], rent);
const hold = await db.hold([add("js", -2, { minimum: 0, note: "held" })], {
  ttlMs: 60_000, onRelease: [insert("js", "")], onLapse: [put("late", "")],
  giveBackIgnoresBounds: true,
});
for await (const each of db.holds()) {
  if (each.id === hold.id) console.log({ ...each, leftMs: 0 });
}
const paid = await db.hold([add("n", -4)], { ttlMs: 60_000, onConfirm: [add("m", 4)] });
console.log(await db.release(hold.id), await db.lookUp("js-unused"));
for (const each of [
  first, hold, await db.holdStatus(hold.id), await db.confirm(paid.id, [], { keepAmount: 3 }),
  await db.statement("js"), await db.balance("js", { at: first.version }),
  await db.lookUp("js-rent"),
]) {
  console.log(`${inspect(each)}\n  ${JSON.stringify(each)}`.replace(TIMES, "TIME"),
    isDeepStrictEqual(each, { ...each }));
}
for (const [step, options] of [
  [add("typo", 1, { mustExist: true }), {}], [put("k", ""), { holdEnds: [{ hold: hold.id }] }],
  [add("js", 6), { ...rent, fingerprint: "6" }],
]) {
  const error = await db.write([step], options).catch((each) => each);
  console.log(JSON.stringify({ ...error.toJSON(), message: "" }));
}
const key = tuples.pack(["js", 17n, Buffer.of(0), null]);
console.log(key, tuples.unpack(key));
db.close();
