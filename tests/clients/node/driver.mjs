// The Node client as tests/clients/README.md describes a driver.
import { createInterface } from "node:readline";

import {
  add, clear, Client, Denied, Ended, HistoryBroken, ifAbsent, ifEquals, ifExists, ifUnchanged,
  ifVersion, insert, max, min, NotDone, put, Refused, remove, Standby, tuples, Unknown,
} from "../../../clients/node/dist/index.js";

let db;
const lines = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const own = (id) => ({ requestId: id === "-" ? undefined : id });

const once = (from, to, amount, key) => (
  { idempotencyKey: key, fingerprint: `${from} ${to} ${amount}` });
const payment = (from, to, amount, note) => [
  [from, -BigInt(amount), { wide: true, note, mustExist: true, minimum: 0 }],
  [to, BigInt(amount), { wide: true, note, escrow: true }],
];

function spanOf(word) {
  if (word.startsWith("(")) return tuples.prefix([word.slice(1, -1)]);
  const [start, end] = word.split("..");
  return end === undefined ? word : { start, end };
}

const steps = {
  put, insert, delete: remove, if_exists: ifExists, if_absent: ifAbsent, if_equals: ifEquals,
  add: (key, delta) => add(key, BigInt(delta)),
  clear: (word) => clear(spanOf(word)),
  if_version: (key, version) => ifVersion(key, BigInt(version)),
  unchanged: (word, version) => ifUnchanged(spanOf(word), BigInt(version)),
};
const stepOf = ([name, ...words]) => steps[name](...words);
const printable = (key) => key.toString("latin1").replace(/[^!-~]/g, "?");

class GaveUp extends Error {}

const commands = {
  async put(key, value, lease) {
    return (await db.put(key, value, { lease: lease && BigInt(lease) })).version;
  },
  async get(key) {
    const row = await db.get(key);
    return row && `${row.text} ${row.version}`;
  },
  async reserve(counter, limit, id) {
    return (await db.write([add(counter, 1, { maximum: BigInt(limit) })], own(id))).numbers[0];
  },
  async clamp(key, low, high) {
    return (await db.write([max(key, BigInt(low)), min(key, BigInt(high))])).numbers[1];
  },
  async expire(key, ttlMs, id) {
    return (await db.put(key, key, { ttlMs: Number(ttlMs), ...own(id) })).version;
  },
  async expire_in_txn(row, index, ttlMs) {
    await db.transact((txn) => {
      txn.insert(row, row, { ttlMs: Number(ttlMs) });
      txn.put(index, row, { ttlMs: Number(ttlMs) });
    });
  },
  async clamp_in_txn(key, low, high) {
    await db.transact((txn) => {
      txn.max(key, BigInt(low));
      txn.min(key, BigInt(high));
    });
  },
  async count(counter, id) {
    await db.transact((txn) => txn.add(counter, 1), own(id));
  },
  async book(counter, seat, id) {
    await db.transact(async (txn) => {
      if (await txn.get(seat)) throw new GaveUp();
      txn.put(seat, "taken");
      txn.add(counter, 1);
    }, own(id));
  },
  async increment(counter) {
    await db.transact(async (txn) => {
      const row = await txn.get(counter, { forUpdate: true });
      txn.put(counter, String((row?.number ?? 0n) + 1n));
    });
  },
  async keep(key) {
    await db.transact(async (txn) => {
      await txn.get(key, { forUpdate: true });
      console.log("locked");
      txn.put(key, (await lines.next()).value);
    });
  },
  async rewrite(key) {
    await db.transact(async (txn) => {
      await txn.get(key);
      console.log("read");
      txn.put(key, (await lines.next()).value);
    });
  },
  async write(...words) {
    await db.write(words.map((word) => stepOf(word.split(":"))));
  },
  async put_bulk(...pairs) {
    return db.putBulk(pairs.map((pair) => pair.split("=")));
  },
  async clear(span, key, toLastKey) {
    const done = await db.clear(spanOf(span),
      { idempotencyKey: key === "-" ? undefined : key, toLastKey: Boolean(toLastKey) });
    return done.replayed ? "replayed" : "";
  },
  async delete_span(span) {
    await db.deleteSpan(spanOf(span));
  },
  async count_keys(span, at = 0) {
    return db.count(spanOf(span), { at: BigInt(at) });
  },
  async estimate(span) {
    const { rows, bytes } = await db.estimate(spanOf(span));
    return `${rows} ${bytes}`;
  },
  async split_keys(span, parts) {
    return (await db.splitKeys(spanOf(span), Number(parts))).map(printable).join(" ");
  },
  async current_version() {
    return db.currentVersion();
  },
  async rows(span, ...words) {
    const {
      in_txn: inTxn, clear: cleared, put: own, delete: gone, version, ...options
    } = Object.fromEntries(
      words.map((word) => word.replace("keys_only", "keysOnly").split("="))
        .map(([name, value = true]) => [name, value]));
    if (options.limit) options.limit = Number(options.limit);
    if (options.at) options.at = BigInt(options.at);
    const read = async (reader) => {
      if (cleared) reader.clear(spanOf(cleared));
      if (own) reader.put(own, "own");
      if (gone) reader.delete(gone);
      const scan = reader.scan(spanOf(span), options);
      const early = version === "first" && scan.version;
      const rows = await scan.toArray();
      if (version) return early || scan.version;
      return rows.map((row) => `${printable(row.key)}=${row.text}`).join(" ");
    };
    return inTxn ? (await db.transact(read)).value : read(db);
  },
  async scan(prefix) {
    let count = 0;
    for await (const row of db.scan(prefix)) {
      console.log(`${row.key} ${row.text}`);
      if (count++ === 0 || row.text === "pause") await lines.next();
    }
  },
  async watch(prefix, after) {
    for await (const event of await db.watch(prefix, { after: BigInt(after) })) {
      console.log(`${event.key} ${event.text}`);
      if (event.text === "end") break;
    }
  },
  async snapshot(at) {
    const snapshot = await db.snapshot({ at: BigInt(at) });
    console.log(`${snapshot.version}`);
    while ((await lines.next()).value !== "end") {
      if (snapshot.error) throw snapshot.error;
      console.log("held");
    }
    snapshot.close();
  },
  async lease(ttlMs) {
    return (await db.lease(Number(ttlMs), { keepAlive: false })).id;
  },
  async lock(key, waitMs, counter) {
    await db.lock(key, async (lock) => {
      console.log(`${lock.token}`);
      await lines.next();
      await db.write([lock.guard, add(counter, 1)]);
    }, { waitMs: Number(waitMs) });
  },
  async lead(key) {
    await db.lock(key, async (lock) => {
      while ((await lines.next()).value !== "end") console.log(`${lock.held}`);
    }, { ttlMs: 3600000 });
  },
  async hold(counter, ttlMs) {
    return (await db.hold([add(counter, 1)], { ttlMs: Number(ttlMs) })).id;
  },
  async confirm(hold) {
    await db.confirm(BigInt(hold));
  },
  async release(hold) {
    await db.release(BigInt(hold));
  },
  async pay(...words) {
    const done = await db.write(payment(...words).map((each) => add(...each)), once(...words));
    return done.replayed ? "replayed" : "";
  },
  async pay_in_txn(...words) {
    await db.transact((txn) => {
      for (const each of payment(...words)) txn.add(...each);
    }, once(...words));
  },
  async look_up(key) {
    const outcome = await db.lookUp(key);
    if (!outcome) return "none";
    return outcome.done ? "done" : "refused";
  },
  async statement(counter) {
    for (let page; ;) {
      page = await db.statement(counter, { limit: 2, cursor: page?.cursor });
      for (const { delta, sum, note, gap } of page.entries) {
        console.log(`${delta} ${sum} ${note}${gap ? " gap" : ""}`);
      }
      if (!page.cursor) return page.closing.sum;
    }
  },
  async balance(counter, at) {
    return (await db.balance(counter, { at: BigInt(at) })).sum;
  },
  async tuple(text, integer) {
    return tuples.pack([text, BigInt(integer)]).toString("hex");
  },
};

function describe(error) {
  if (error instanceof GaveUp) return "gave-up";
  if (error instanceof HistoryBroken) return "history-broken";
  if (error instanceof Standby) return "standby";
  if (error instanceof Ended) return error.idle ? "idle" : "ended";
  if (error instanceof Refused) return `refused ${error.reason}`;
  if (error instanceof Denied) return `denied ${error.message}`;
  if (error instanceof NotDone) return `not-done ${error.message}`;
  if (error instanceof Unknown) return `unknown ${error.message}`;
  throw error;
}

async function obey([addresses, timeoutMs, certsDir, user, password]) {
  db = new Client(addresses, {
    timeoutMs: Number(timeoutMs), certsDir, ...user && { user, password },
    standby: process.env.DRIVER_STANDBY, clientName: process.env.DRIVER_NAME,
  });
  for (;;) {
    const { value: line = "close" } = await lines.next();
    if (line === "close") break;
    const [name, ...words] = line.split(" ");
    console.log(await commands[name](...words).then((result) => `ok ${result ?? ""}`, describe));
  }
  db.close();
  console.log("closed");
}

await obey(process.argv.slice(2));
for await (const line of lines) {
  const [words, environment] = JSON.parse(line);
  process.env = environment;
  await obey(words);
}
