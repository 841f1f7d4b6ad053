/// <reference types="node" preserve="true" />
export type { BulkOptions, BulkRow, BulkRows, Pair, Pairs } from "./bulk";
export { Client } from "./client";
export type {
  ClientOptions, ConfirmOptions, HoldOptions, LockOptions, PutOptions, ReadMode, ReadOptions,
  WriteOptions,
} from "./client";
export { clear } from "./deletion";
export type { ClearOptions, DeleteSpanOptions } from "./deletion";
export {
  Aborted, Compacted, Conflict, Denied, Ended, FlotillaError, HistoryBroken, Incomplete, Inexact,
  Invalid, NotDone, Refused, Standby, Unavailable, Unknown,
} from "./errors";
export type { HoldState, Reason } from "./errors";
export type { Amounts, HoldEnd, HoldsOptions, OpenHolds } from "./holds";
export type { Balance, Entry, ExactnessOptions, Statement, StatementOptions } from "./journals";
export type { Lease, Lock } from "./leases";
export { Damaged, Declined, Mismatch, NotFound } from "./ledger/answers";
export type { TransferOutcome } from "./ledger/answers";
export type {
  AccountsOptions, AccountStatementOptions, ChangeOptions, Done, Ledger, OpenOptions, PeriodOptions,
  TransferOptions,
} from "./ledger/ledger";
export type { AccountStatement, List, ListOptions, TransferList } from "./ledger/lists";
export type {
  AccountChange, BatchTransfer, Chosen, Forcing, Legs, NewLegs, NewTransfer, PastTransfer,
  PostingFlags, TransferExtras,
} from "./ledger/requests";
export type {
  Account, AccountEntry, Balances, Decline, DeclineCause, LedgerTotal, Leg, RecordedChange,
  Transfer, TransferKind,
} from "./ledger/results";
export type { TrialBalance } from "./ledger/totals";
export type { KeyOutcome, Outcome, OutcomeOptions } from "./outcome";
export type { CountOptions, Estimate } from "./questions";
export type { Scan, ScanOptions } from "./reads";
export type { Committed, TransactOptions } from "./runs";
export type { Snapshot, SnapshotOptions } from "./snapshot";
export type { Transaction, TransactionReadOptions, TransactionScanOptions } from "./transaction";
export * as tuples from "./tuples";
export type {
  CallOptions, Data, Event, Hold, HoldStatus, Moment, OpenHold, Row, Span, Written,
} from "./values";
export type { Watch, WatchOptions } from "./watch";
export {
  add, ifAbsent, ifEquals, ifExists, ifUnchanged, ifVersion, insert, max, min, put, remove,
} from "./writes";
export type { AddOptions, Bounds, ScopeOptions, Step, TtlOptions } from "./writes";
