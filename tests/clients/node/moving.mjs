// When the Node client gives up a connection. The servers are stand-ins.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

import { Client } from "../../../clients/node/dist/index.js";
import { KEY_VALUE } from "../../../clients/node/dist/wire.js";

const grpc = createRequire(new URL("../../../clients/node/", import.meta.url))("@grpc/grpc-js");
const DONE = { write: { version: 1 } };

/** `answer` gets each put's key, the number of its connection, and its pipe. */
async function standIn(t, answer = () => DONE) {
  const [server, peers, pipes] = [new grpc.Server(), [], new Set()];
  server.addService({ Pipe: KEY_VALUE.Pipe }, {
    Pipe(pipe) {
      const connection = peers.push(pipe.getPeer());
      pipes.add(pipe.on("cancelled", () => pipes.delete(pipe)));
      pipe.on("data", ({ calls }) => calls.forEach(async ({ id, write }) => {
        const reply = await answer(`${write.operations[0].key}`, connection, pipe);
        pipe.write({ replies: [{ id, ...reply }] });
      }));
    },
  });
  const port = await promisify(server.bindAsync.bind(server))(
    "127.0.0.1:0", grpc.ServerCredentials.createInsecure());
  t.after(() => server.forceShutdown());
  return { address: `127.0.0.1:${port}`, server, peers, pipes };
}

function clientOf(t, servers, options) {
  const db = new Client(servers.map(({ address }) => address), { certsDir: "", ...options });
  t.after(() => db.close());
  return db;
}

function gate() {
  let open;
  return Object.assign(new Promise((resolve) => (open = resolve)), { open: () => open(DONE) });
}

describe("connections", { concurrency: true, timeout: 60_000 }, () => {
  test("the only address gets a new one, and the old one finishes its calls", async (t) => {
    const [slow, seen] = [gate(), []];
    const server = await standIn(t, (key, connection) => {
      if (key === "slow") return seen.push(connection) && slow;
      return connection === 1 ? { code: grpc.status.UNAVAILABLE } : DONE;
    });
    const db = clientOf(t, [server], { timeoutMs: 30_000 });
    const waiting = db.put("slow", "");
    await db.put("k", "");
    slow.open();
    await waiting;
    assert.deepEqual([seen, new Set(server.peers).size], [[1], 2]);
    while (server.pipes.size > 1) await sleep(10);
  });

  test("failures do not cost one each", async (t) => {
    const server = await standIn(t, () => ({ code: grpc.status.UNAVAILABLE }));
    const db = clientOf(t, [server], { timeoutMs: 2000 });
    await Promise.all([...Array(10)].map(() => assert.rejects(db.put("k", ""))));
    assert.ok(server.peers.length <= 2, `${server.peers.length}`);
  });

  // The calls outlast the overload, because an attempt that runs out of time does cost one.
  test("overload costs none", async (t) => {
    let busyUntil;
    const server = await standIn(t, () => {
      busyUntil ??= performance.now() + 2000;
      return performance.now() < busyUntil ? { code: grpc.status.RESOURCE_EXHAUSTED } : DONE;
    });
    const db = clientOf(t, [server], { timeoutMs: 30_000 });
    await Promise.all([...Array(10)].map(() => db.put("k", "")));
    assert.equal(server.peers.length, 1);
  });

  for (const [how, sendAway] of Object.entries({
    GOAWAY: ({ server }) => server.tryShutdown(() => {}),
    leaving: ({ pipes }) => pipes.forEach((pipe) => pipe.write({ leaving: true })),
  })) {
    test(`${how} moves calls away, and repeats none`, async (t) => {
      const [slow, arrived] = [gate(), gate()];
      const first = await standIn(t, (key) => (key === "slow" ? arrived.open() ?? slow : DONE));
      const second = await standIn(t, () => ({ write: { version: 2 } }));
      const db = clientOf(t, [first, second]);
      const waiting = db.put("slow", "");
      await arrived;
      sendAway(first);
      while ((await db.put("k", "")).version !== 2n) await sleep(10);
      slow.open();
      assert.equal((await waiting).version, 1n);
    });
  }

  test("clients that spread begin at any address", async (t) => {
    const servers = [await standIn(t), await standIn(t)];
    await clientOf(t, servers).put("k", "");
    assert.equal(servers[1].peers.length, 0);
    for (let left = 40; servers[1].peers.length === 0; left--) {
      assert.ok(left > 0);
      await clientOf(t, servers, { spread: true }).put("k", "");
    }
  });
});
