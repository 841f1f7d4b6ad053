import { add, Client, insert } from "flotilla-client";

const db = new Client();
const row = "issuer/MUNI-77/reservation/R-88421";
const done = await db.write([ // throws Refused beyond the limit
  add("issuer/MUNI-77/exposure", 250_000, { minimum: 0, maximum: 5_000_000 }),
  insert(row, "250000"),
], { idempotencyKey: "R-88421", scope: row })
  .finally(() => db.close());
console.log(`reserved; the exposure became ${done.numbers[0]}`);
