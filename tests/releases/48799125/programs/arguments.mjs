// Gives times and flags as they come from a configuration.
import { Client, put } from "flotilla-client";

const settings = await import("data:text/javascript,export const timeoutMs = 60000");
const db = new Client(undefined, { insecure: "false" });
await db.write([put("k1", ""), put("k2", "")], settings);
for (const reverse of ["y", "true", "1", "", 2, ["--reverse"]]) {
  console.log(reverse, (await db.scan("k", { reverse }).toArray()).map((row) => `${row.key}`));
}
const lock = (body) => db.lock("lock", body, { waitMs: "100", ttlMs: 60_000 });
console.log(await lock(() => lock(() => "twice").catch((error) => error.name)));
db.close();
