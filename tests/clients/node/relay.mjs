// A stand-in before the real cluster, which sees the steps of transactions and can lose a commit.
import { EventEmitter } from "node:events";
import { createRequire } from "node:module";
import { promisify } from "node:util";

import { Client } from "../../../clients/node/dist/index.js";
import { KEY_VALUE } from "../../../clients/node/dist/wire.js";

export const grpc
  = createRequire(new URL("../../../clients/node/", import.meta.url))("@grpc/grpc-js");
const WORDS = ["begin", "write", "commit"];

/** Returns the address of a server with these methods of KeyValue. It ends with the test. */
export async function serve(t, methods, definitions = KEY_VALUE) {
  const server = new grpc.Server();
  server.addService(
    Object.fromEntries(Object.keys(methods).map((name) => [name, definitions[name]])), methods);
  const port = await promisify(server.bindAsync.bind(server))(
    "127.0.0.1:0", grpc.ServerCredentials.createInsecure());
  t.after(() => server.forceShutdown());
  return `127.0.0.1:${port}`;
}

export function clientOf(t, address) {
  const db = new Client(address, { timeoutMs: 60_000 });
  t.after(() => db.close());
  return db;
}

const asIs = (bytes) => bytes;
const asBytes = ({ path }) => ({
  path, requestStream: true, responseStream: true,
  requestDeserialize: asIs, responseSerialize: asIs,
});

/** It emits "rollback" for each one on a pipe, and "loss" before the client hears of that. */
export class Relay extends EventEmitter {
  /** The steps of each message of the newest run, such as "begin+read". */
  trips = [];
  /** That the cluster has answered with, as is the next. */
  requestIds = [];
  conflicts = 0;

  /**
   * With `isOlder`, transactions take streams. `loses` is "commit" or "answer", and applies to
   * the first commit.
   */
  constructor({ isOlder = false, loses = "" } = {}) {
    super();
    Object.assign(this, { isOlder, loses });
  }

  /** One that has heard the headers of its pipe. */
  async client(t) {
    const behind = new grpc.Client(process.env.FLOTILLA_ROUTER, grpc.credentials.createInsecure());
    t.after(() => behind.close());
    const [methods, definitions] = [{}, {}];
    for (const name of ["Pipe", "Transact"]) {
      definitions[name] = asBytes(KEY_VALUE[name]);
      methods[name] = (front) => this.pass(KEY_VALUE[name], front, behind);
    }
    const db = clientOf(t, await serve(t, methods, definitions));
    await db.get("any");
    return db;
  }

  /** Whether these steps are the ones to lose. */
  note(steps) {
    if (steps.length === 0) return this.emit("rollback") && false;
    if (steps[0].begin) this.trips = [];
    this.trips.push(steps.map((step) => WORDS.find((word) => step[word]) ?? "read").join("+"));
    return Boolean(this.loses && steps.at(-1).commit);
  }

  pass(method, front, behind) {
    const back = behind.makeBidiStreamRequest(method.path, asIs, asIs);
    let losesAnswer = false;
    const end = () => front.emit("error", { code: grpc.status.UNAVAILABLE, details: "lost" });
    const lose = () => {
      this.emit("loss");
      back.cancel();
    };
    front.on("cancelled", () => back.cancel());
    back.on("error", end).on("metadata", (headers) => {
      if (this.isOlder) headers.remove("flotilla-transactions");
      front.sendMetadata(headers);
    });
    front.on("data", (bytes) => {
      const request = method.requestDeserialize(bytes);
      const lists = request.calls?.flatMap(({ transact }) => (transact ? [transact.steps] : []));
      if ((lists ?? [[request]]).filter((steps) => this.note(steps)).length > 0) {
        [losesAnswer, this.loses] = [this.loses === "answer", ""];
        if (!losesAnswer) return lose();
      }
      back.write(bytes);
    });
    back.on("data", (bytes) => {
      const response = method.responseDeserialize(bytes);
      const answers = response.replies?.map(({ transact }) => transact) ?? [response];
      this.requestIds.push(...answers.map((answer) => answer?.requestId ?? "")
        .filter((id) => id.length > 0));
      const states = answers.map((answer) => answer?.outcome?.state);
      this.conflicts += states.filter((state) => state === "CONFLICT").length;
      if (losesAnswer && states.includes("COMMITTED")) lose();
      else front.write(bytes);
    });
  }
}
