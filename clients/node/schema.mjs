// Turns the public protos into a module, so that the client reads no file and can be bundled.
import { writeFileSync } from "node:fs";

import protobuf from "protobufjs";

const root = new protobuf.Root();
/** @type {(origin: string, name: string) => string} */
const asProtocDoes = (_, name) => `../../rpc/proto/${name}`;
root.resolvePath = asProtocDoes;
root.loadSync(["kv", "auth", "ledger"].map((name) => `flotilla/v1/${name}.proto`));
writeFileSync(
  "src/generated/schema.ts", `export const SCHEMA: object = ${JSON.stringify(root.toJSON())};\n`);
