// The public protos. The build generates their types, and their schema as a module.
import { fromJSON, type MethodDefinition } from "@grpc/proto-loader";

import type { AuthDefinition } from "./generated/flotilla/v1/Auth";
import type { KeyValueDefinition } from "./generated/flotilla/v1/KeyValue";
import type { LedgerDefinition } from "./generated/flotilla/v1/Ledger";
import { SCHEMA } from "./generated/schema";

export type {
  BalanceResponse__Output as BalanceResponse,
} from "./generated/flotilla/v1/BalanceResponse";
export type { GetResponse__Output as GetResponse } from "./generated/flotilla/v1/GetResponse";
export type { Guard } from "./generated/flotilla/v1/Guard";
export type { Hint__Output as Hint } from "./generated/flotilla/v1/Hint";
export type {
  HoldSnapshotResponse__Output as HoldSnapshotResponse,
} from "./generated/flotilla/v1/HoldSnapshotResponse";
export type { Interval__Output as Interval } from "./generated/flotilla/v1/Interval";
export type { JournalEntry__Output as JournalEntry } from "./generated/flotilla/v1/JournalEntry";
export type { Lease__Output as Lease } from "./generated/flotilla/v1/Lease";
export type { LeaseRequest } from "./generated/flotilla/v1/LeaseRequest";
export type { LeaseResponse__Output as LeaseResponse } from "./generated/flotilla/v1/LeaseResponse";
export type { Operation } from "./generated/flotilla/v1/Operation";
export type { Outcome__Output as Outcome } from "./generated/flotilla/v1/Outcome";
export type { PipeCall } from "./generated/flotilla/v1/PipeCall";
export type { PipeReply__Output as PipeReply } from "./generated/flotilla/v1/PipeReply";
export type { PipeResponse__Output as PipeResponse } from "./generated/flotilla/v1/PipeResponse";
export type { ScanRequest } from "./generated/flotilla/v1/ScanRequest";
export type { TransactRequest } from "./generated/flotilla/v1/TransactRequest";
export type {
  TransactResponse__Output as TransactResponse,
} from "./generated/flotilla/v1/TransactResponse";
export type { WatchRequest } from "./generated/flotilla/v1/WatchRequest";
export type { WatchResponse__Output as WatchResponse } from "./generated/flotilla/v1/WatchResponse";
export type { WriteResponse__Output as WriteResponse } from "./generated/flotilla/v1/WriteResponse";

export type Method<Request, Answer> = Pick<
  MethodDefinition<Request, unknown, unknown, Answer>,
  "path" | "requestSerialize" | "responseDeserialize"
> & { headers?: Record<string, string> };

const protos = fromJSON(SCHEMA, { longs: String, enums: String, defaults: true });

export const KEY_VALUE = protos["flotilla.v1.KeyValue"] as unknown as KeyValueDefinition;
export const AUTH = protos["flotilla.v1.Auth"] as unknown as AuthDefinition;
export const LEDGER = protos["flotilla.v1.Ledger"] as unknown as LedgerDefinition;
export const HEALTH: Method<object, object> = {
  path: "/grpc.health.v1.Health/Check",
  requestSerialize: () => Buffer.alloc(0),
  responseDeserialize: () => ({}),
};

/** A part of an answer that the protocol promises. */
export function promised<T>(part: T | null | undefined): T {
  if (part === null || part === undefined) throw new Error("the server's answer is incomplete");
  return part;
}

/** An enumerator that this client does not know arrives as a number. */
export function wordOf(name: string | number, prefix: string): string {
  return typeof name === "string" ? name.slice(prefix.length).toLowerCase() : "other";
}
