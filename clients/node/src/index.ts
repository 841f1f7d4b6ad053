/// <reference types="node" preserve="true" />
export { Client } from "./client";
export type {
  ClientOptions, ConfirmOptions, HoldOptions, LockOptions, PutOptions, ReadMode, ReadOptions,
  WriteOptions,
} from "./client";
export type { DeleteSpanOptions } from "./deletion";
export {
  Aborted, Compacted, Conflict, Denied, FlotillaError, HistoryBroken, Invalid, NotDone, Refused,
  Unavailable, Unknown,
} from "./errors";
export type { HoldState, Reason } from "./errors";
export type { Amounts } from "./holds";
export type { Lease, Lock } from "./leases";
export type { Outcome } from "./outcome";
export type { Scan, ScanOptions } from "./reads";
export type { Committed, TransactOptions } from "./runs";
export type { Transaction } from "./transaction";
export type { CallOptions, Data, Event, Hold, HoldStatus, Row, Span, Written } from "./values";
export type { Watch, WatchOptions } from "./watch";
export {
  add, ifAbsent, ifEquals, ifExists, ifUnchanged, ifVersion, insert, max, min, put, remove,
} from "./writes";
export type { Bounds, Step } from "./writes";
