// Turns the public protos into a module, so that the client reads no file and can be bundled.
import { writeFileSync } from "node:fs";

import protobuf from "protobufjs";

const root = new protobuf.Root();
root.resolvePath = (_, name) => `../../rpc/proto/${name}`; // as protoc resolves imports
root.loadSync(["kv", "auth", "ledger"].map((name) => `flotilla/v1/${name}.proto`));
writeFileSync(
  "src/generated/schema.ts", `export const SCHEMA: object = ${JSON.stringify(root.toJSON())};\n`);
