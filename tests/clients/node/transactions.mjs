// What a transaction of the Node client sends, and what it conflicts with.
// node_transactions_test.py provides the cluster.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

import {
  add, clear, Client, Conflict, ifUnchanged, put, Unavailable, Unknown,
} from "../../../clients/node/dist/index.js";
import { clientOf, grpc, Relay, serve } from "./relay.mjs";

const CLIENT = new URL("../../../clients/node/dist/index.js", import.meta.url);
const giveUp = () => { throw new RangeError("gave up"); };
const putAll = (db, prefix, keys) => db.write([...keys].map((key) => put(prefix + key, "")));
const countAfter = (key, counter) => async (txn) => {
  txn.add(counter, 1);
  await txn.get(key);
};

/** Returns what the program prints. It has a client `db`, which it never closes. */
async function inAnotherProcess(program) {
  const { stdout } = await promisify(execFile)(process.execPath, ["--input-type=module", "-e", `
    import { Client } from "${CLIENT}";
    const db = new Client(undefined, { timeoutMs: 60_000 });
    ${program}`]);
  return stdout.trim();
}

/** Returns the error of a call that is aborted when the answer to its commit is lost. */
async function unknownAfter(t, body, options = {}) {
  const [relay, controller] = [new Relay({ loses: "answer" }), new AbortController()];
  relay.on("loss", () => controller.abort());
  const db = await relay.client(t);
  const error = await db.transact(body, { ...options, signal: controller.signal }).catch((e) => e);
  assert.ok(error instanceof Unknown, error);
  return error;
}

test("an unknown outcome spells its id for a program and for the shell", async (t) => {
  const requestId = Buffer.from("0200ff", "hex");
  const { message } = await unknownAfter(t, (txn) => txn.put("spelt", ""), { requestId });
  assert.match(message, /Buffer.from\("0200ff", "hex"\) .*--request-id-hex 0200ff\)/);
});

test("a scan skips what its transaction clears meanwhile", async (t) => {
  const [db, key] = [await new Relay({}).client(t), "cleared/"];
  const { version } = await putAll(db, key, "abcdefg");
  const nameOf = (row) => row.key.toString().slice(key.length);
  const { value } = await db.transact(async (txn) => {
    let shown = "";
    for await (const row of txn.scan(key)) {
      shown += nameOf(row);
      if (shown !== "a") continue;
      txn.put(`${key}b`, "");
      txn.delete(`${key}c`);
      txn.clear({ start: `${key}b`, end: `${key}e` });
      txn.put(`${key}c`, "");
      await assert.rejects(
        txn.savepoint(() => giveUp(txn.put(`${key}d`, ""), txn.clear(`${key}f`))), RangeError);
      txn.clear(`${key}g`);
    }
    return shown;
  });
  assert.deepEqual([value, (await db.scan(key).toArray()).map(nameOf).join("")], ["acef", "acef"]);
  await assert.rejects(db.transact((txn) => {
    txn.clear(key);
    return txn.require(ifUnchanged(`${key}a`, version));
  }), /require this guard first/);
});

test("a clear from the first key has an anchor", async (t) => {
  const [db, steps] = [new Client(), [clear({ end: "\0\x01" })]];
  t.after(() => db.close());
  await db.write(steps, { requestId: "first-key" });
  assert.ok((await db.outcome("first-key", { steps })).committed);
});

test("round trips are the reads and the commit", async (t) => {
  for (const [isOlder, trips] of [
    [false, "begin+read write+read write+commit"], [true, "begin read write read write commit"],
  ]) {
    const relay = new Relay({ isOlder });
    const db = await relay.client(t);
    await db.transact(async (txn) => {
      await txn.get("trips/a");
      txn.put("trips/a", "");
      await txn.get("trips/b");
      await assert.rejects(txn.savepoint(() => giveUp(txn.put("trips/b", ""))), RangeError);
      txn.put("trips/c", "");
    });
    assert.equal(relay.trips.join(" "), trips);
    const rows = await db.scan("trips/").toArray();
    assert.equal(rows.map(({ key }) => key).join(), "trips/a,trips/c");
  }
});

test("a run that only reads rolls back", async (t) => {
  const [relay, key] = [new Relay(), "only-read"];
  const db = await relay.client(t);
  const { version } = await db.put(key, "");
  const read = async (txn) => void await txn.get(key);
  const lock = (txn) => txn.get(key, { forUpdate: true });
  const scan = async (txn) => void await txn.scan(key).toArray();
  assert.ok((await db.transact(read)).version >= version); // a floating snapshot needs the commit
  await db.transact(lock); // so no rollback is on its way any more
  for (const call of [[scan], [read, { readOnly: true }]]) {
    const [done] = await Promise.all([db.transact(...call), once(relay, "rollback")]);
    assert.deepEqual([done.version >= version, relay.trips], [true, ["begin+read"]]);
  }
  await Promise.all([
    assert.rejects(db.transact((txn) => lock(txn).then(giveUp)), RangeError),
    once(relay, "rollback"),
  ]);
  await db.transact(read, { idempotencyKey: "the first takes a stream" });
  for (const call of [[lock], [read, { requestId: key }], [read, { idempotencyKey: key }]]) {
    await db.transact(...call);
    assert.deepEqual(relay.trips, ["begin+read", "commit"]);
  }
});

test("the last run is the one that commits", async (t) => {
  for (let bits = 0; bits < 8; bits++) {
    const relay = new Relay({ loses: bits & 1 ? "answer" : "commit", isOlder: bits & 2 });
    const [db, key] = [await relay.client(t), `lost/${bits}`];
    let runs = 0;
    const { value } = await db.transact(async (txn) => {
      if (bits & 4) await txn.get(key);
      txn.add(key, ++runs);
      return runs;
    });
    assert.deepEqual([relay.loses, (await db.get(key)).number], ["", BigInt(value)]);
  }
});

test("the request id begins with the first key of the first run", async (t) => {
  const other = clientOf(t);
  let runs = 0;
  for (const [prefix, body] of Object.entries({
    "id/written": (txn) => txn.put("id/written", ""),
    "id/scanned": (txn) => txn.put("id/written", "") ?? txn.scan("id/scanned").toArray(),
    "id/run1": async (txn) => {
      const key = `id/run${++runs}`;
      await txn.get(key);
      txn.put(key, "");
      if (runs === 1) await other.put(key, "");
    },
  })) {
    const relay = new Relay();
    await (await relay.client(t)).transact(body);
    const ids = relay.requestIds.map(String);
    assert.deepEqual([ids[0].slice(0, -24), ids.at(-1)], [prefix, ids[0]]);
  }
  assert.ok(runs > 1);
});

test("another process settles a transaction by its id alone", async (t) => {
  const [long, ids] = ["k".repeat(39), []];
  for (const [key, prefix] of [
    ["shop/17", "shop/17"], ["a\0b", "a\0b"], [Buffer.from("bin\xfe\x01", "latin1"), "bin"],
    [Buffer.of(0x80), ""], [`${long}kk`, `${long}k`], [`${long}é${"k".repeat(4000)}`, long],
  ]) {
    ids.push(String((await unknownAfter(t, countAfter(key, "elsewhere"))).requestId));
    assert.match(ids.at(-1), new RegExp(`^${prefix}[0-9a-f]{24}$`));
  }
  const printed = await inAnotherProcess(`for (const requestId of ${JSON.stringify(ids)}) {
    const again = await db.transact(async (txn) => {
      await txn.get("zzz");
      txn.add("elsewhere", 1);
    }, { requestId });
    console.log(again.replayed && (await db.outcome(requestId)).version === again.version);
  }`);
  assert.deepEqual(printed.split("\n"), ids.map(() => "true"));
  assert.equal((await clientOf(t).get("elsewhere")).number, BigInt(ids.length));
});

test("an unknown transaction is settled in its scope", async (t) => {
  const [db, scope] = [clientOf(t), "in-scope/count"];
  const [count, options] = [countAfter("in-scope/other", scope), { idempotencyKey: "in", scope }];
  await assert.rejects(db.transact(giveUp, options), RangeError);
  await assert.rejects(db.transact((txn) => txn.add(scope, 1) ?? "result", options),
    { name: "Invalid", message: /stores no result/ });
  await assert.rejects(db.transact(count, { scope }), { name: "Invalid" });

  assert.equal(String((await unknownAfter(t, count, options)).scope), scope);
  const { version } = await db.lookUp("in", { scope });
  for (const repeat of [count, giveUp]) {
    const again = await db.transact(repeat, options);
    assert.deepEqual([again.replayed, again.version], [true, version]);
  }
  await assert.rejects(db.transact(giveUp, { ...options, sameSteps: true }),
    { reason: "mismatch" });
  assert.deepEqual([(await db.get(scope)).number, await db.lookUp("in")], [1n, undefined]);
});

let prefixes = 0;

/**
 * Returns those of the keys a to g that make a transaction fail if they are written behind its
 * read, which finds b, d and f. If a stall of the machine has cost a run, that key is tried again.
 */
async function conflicting(db, relay, read) {
  let keys = "";
  for (const untried = [..."abcdefg"]; untried.length > 0;) {
    const [prefix, before] = [`conflict/${++prefixes}/`, relay.conflicts];
    await putAll(db, prefix, "bdf");
    let runs = 0;
    await db.transact(async (txn) => {
      if (++runs > 1) return;
      await read(txn, prefix);
      await putAll(db, prefix, untried[0]);
      txn.put("conflict/result", "");
    });
    if (runs - 1 !== relay.conflicts - before) continue;
    if (runs > 1) keys += untried[0];
    untried.shift();
  }
  return keys;
}

test("a scan conflicts up to the last row taken", async (t) => {
  const relay = new Relay();
  const db = await relay.client(t);
  for (const [options, nexts, keys] of [
    [{}, 0, ""], [{}, 2, "abcd"], [{}, 3, "abcdef"], [{}, 4, "abcdefg"],
    [{ reverse: true }, 2, "defg"], [{ reverse: true }, 4, "abcdefg"],
    [{ limit: 1 }, 4, "ab"], [{ limit: 3 }, 4, "abcdef"], [{ limit: 4 }, 4, "abcdefg"],
    [{ limit: 3, reverse: true }, 4, "bcdefg"], [{ snapshot: true }, 4, ""],
  ]) {
    assert.equal(await conflicting(db, relay, async (txn, prefix) => {
      const rows = txn.scan(prefix, options)[Symbol.asyncIterator]();
      for (let i = 0; i < nexts; i++) await rows.next();
    }), keys, JSON.stringify([options, nexts]));
  }
  assert.equal(await conflicting(db, relay, async (txn, prefix) => {
    await txn.get(`${prefix}b`, { snapshot: true });
    await txn.get(`${prefix}d`, { snapshot: false });
  }), "d");
});

// The writer never rests, so without the lock the scan would not commit.
test("a locked scan gets past a writer", async (t) => {
  const db = clientOf(t);
  let isDone = false;
  const write = async () => {
    while (!isDone) await db.write([add("locked/count", 1)]);
  };
  await Promise.all([write(), db.transact(async (txn) => {
    await txn.scan("locked/", { lock: true }).toArray();
    for (let i = 0; i < 50; i++) await db.put("locked-out", ""); // the writer has as many turns
    txn.put("locked-sum", "");
  }).finally(() => (isDone = true))]);
  await assert.rejects(db.transact((txn) => txn.scan("k", { lock: true, snapshot: true })),
    { name: "Invalid", message: /either snapshot or lock/ });
});

test("a scan shows later deletions", async (t) => {
  const db = clientOf(t);
  await putAll(db, "deleted/", "abcdefgh");
  let seen;
  await assert.rejects(db.transact(async (txn) => {
    const remove = (keys) => [...keys].forEach((key) => txn.delete(`deleted/${key}`));
    seen = "";
    for await (const { key } of txn.scan("deleted/", { limit: 5 })) {
      if ((seen += String(key).at(-1)) !== "a") continue;
      remove("bce");
      txn.put("deleted/c", "");
      await assert.rejects(txn.savepoint(() => giveUp(remove("d"), txn.put("deleted/e", ""))));
      await txn.savepoint(() => remove("f"));
    }
    giveUp();
  }), RangeError);
  assert.equal(seen, "acdgh");
});

// The deletion makes the scan ask for a second page.
test("a scan shows no later put", async (t) => {
  const db = clientOf(t);
  await putAll(db, "later/", "abd");
  let seen;
  await assert.rejects(db.transact(async (txn) => {
    seen = "";
    for await (const { key } of txn.scan("later/", { limit: 2 })) {
      seen += String(key).at(-1);
      txn.delete("later/b");
      txn.put("later/c", "");
    }
    giveUp();
  }), RangeError);
  assert.equal(seen, "ad");
});

test("a huge transaction leaves the pipe to others", async (t) => {
  const relay = new Relay();
  await assert.rejects((await relay.client(t)).transact((txn) => {
    for (let i = 0; i < 70_000; i++) txn.put("huge", "");
  }), { name: "Invalid" });
  assert.deepEqual(relay.trips, []);
});

const ended = (state, more) => ({ transact: { outcome: { state, ...more } } });
const putOne = (txn) => txn.put("k", "");

/**
 * A node that takes transactions on its pipes. `answer` gets the number of the pipe, a function
 * that sends a reply, the pipe, and the steps. Other calls succeed at once, and streams are busy.
 */
function node(t, id, answer) {
  let pipes = 0;
  return serve(t, {
    Pipe(pipe) {
      const [number, headers] = [++pipes, new grpc.Metadata()];
      headers.set("flotilla-transactions", "1");
      headers.set("flotilla-cluster", "1");
      headers.set("flotilla-node", String(id));
      pipe.sendMetadata(headers);
      pipe.on("data", ({ calls }) => calls.forEach(({ id, transact }) => {
        const send = (reply) => pipe.write({ replies: [{ id, ...reply }] });
        if (transact?.steps.length) answer(number, send, pipe, transact.steps);
        else send({ write: {} });
      }));
    },
    Transact: (stream) => stream.emit("error", { code: grpc.status.RESOURCE_EXHAUSTED }),
  });
}

describe("stand-ins", { concurrency: true, timeout: 120_000 }, () => {
  test("transactions go to the leader, and do not keep Node running", async (t) => {
    const address = await node(t, 2, (_, send) => send(ended("COMMITTED", { version: 2 })));
    const hint = { clusterId: 1, nodeId: 2, start: Buffer.from("k"), address };
    const home = await node(t, 1, (_, send) => {
      send({ ...ended("COMMITTED", { version: 1 }), hint });
    });
    assert.equal(await inAnotherProcess(`
      const own = new Client("${home}", { timeoutMs: 60_000 });
      const servedBy = async (key) => (await own.transact((txn) => txn.put(key, ""))).version;
      while (await servedBy("k") !== 2n);
      console.log(await servedBy("a"));`), "1n");
  });

  test("a transaction leaves a silent pipe", async (t) => {
    const db = clientOf(t, await node(t, 1, (pipe, send) => {
      if (pipe > 1) send(ended("COMMITTED", { version: pipe }));
    }));
    await db.put("k", "");
    assert.ok((await db.transact(putOne)).version > 1n);
  });

  test("a transaction ends on the pipe of a server that is leaving", async (t) => {
    const db = clientOf(t, await node(t, 1, (_, send, pipe, steps) => {
      if (steps.at(-1).commit) return send(ended("COMMITTED"));
      pipe.write({ leaving: true });
      send({ transact: { outcome: {}, read: { batchGet: { results: [{}] } } } });
    }));
    for (let runs = 0; runs !== 1;) { // a stall of the machine may cost a run
      runs = 0;
      await db.put("k", "");
      await db.transact(async (txn) => {
        runs++;
        await txn.get("k");
        await db.put("k", ""); // which takes a new connection
        putOne(txn);
      });
    }
  });

  // A stall of the machine may end a run all the same, so one of several must last.
  test("heartbeats keep a run waiting", async (t) => {
    let commits = 0;
    const db = clientOf(t, await node(t, 1, async (_, send) => {
      commits++;
      for (const end = performance.now() + 5000; performance.now() < end; await sleep(100)) {
        send({ transact: { heartbeat: true } });
      }
      send(ended("COMMITTED"));
    }));
    while (commits !== 1) {
      commits = 0;
      await db.put("k", "");
      await db.transact(putOne);
    }
  });

  // The time of a call cannot be cut short, so it doubles until it has room for the runs.
  test("a deadline hides no conflict, but an outage does", async (t) => {
    let states, answered;
    const db = clientOf(t, await node(t, 1, (_, send) => {
      const state = states[Math.min(answered++, states.length - 1)];
      const text = `no; ${state === "DEADLINE"
        ? "begin can set one" : "run the transaction again under the same request id"}`;
      send(ended(state, { key: Buffer.from("hot"), text }));
    }));
    async function errorAfter(script, isExpected) {
      for (let timeoutMs = 200; timeoutMs < 30_000; timeoutMs *= 2) {
        await db.put("k", "");
        [states, answered] = [script, 0];
        const error = await db.transact(putOne, { timeoutMs }).catch((each) => each);
        if (answered >= script.length && isExpected(error)) return error;
      }
      return assert.fail(`no such error after ${script}`);
    }
    for (const script of [["CONFLICT"], ["CONFLICT", "DEADLINE"]]) {
      const error = await errorAfter(script, (each) => each instanceof Conflict);
      assert.equal(String(error.key), "hot");
      assert.match(error.stack, /lock: true.*forUpdate: true.*snapshot: true/);
      assert.doesNotMatch(error.message, /request id|begin/);
    }
    await errorAfter(["CONFLICT", "ABORTED", "ABORTED"], (each) => each instanceof Unavailable);
    await errorAfter(["DEADLINE"], (each) => each.message.startsWith("no; timeoutMs"));
  });
});
