/// <reference types="node" preserve="true" />
export { Client } from "./client";
export type {
  CallOptions, ClientOptions, ConfirmOptions, HoldOptions, LockOptions, ReadMode, ReadOptions,
  WriteOptions,
} from "./client";
export {
  Compacted, Conflict, Denied, FlotillaError, Invalid, NotDone, Refused, Unavailable, Unknown,
} from "./errors";
export type { HoldState, Reason } from "./errors";
export type { Amounts } from "./holds";
export type { Lease, Lock } from "./leases";
export type { Scan, ScanOptions } from "./reads";
export type { Committed, TransactOptions } from "./runs";
export type { Transaction } from "./transaction";
export type { Data, Event, Hold, HoldStatus, Row, Span, Written } from "./values";
export type { Watch, WatchOptions } from "./watch";
export {
  add, ifAbsent, ifEquals, ifExists, ifUnchanged, ifVersion, insert, put, remove,
} from "./writes";
export type { Bounds, Step } from "./writes";
