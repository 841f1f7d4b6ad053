// The writes of a transaction, with its savepoints, and the steps that send them.
import { Invalid } from "./errors";
import type { TransactRequest, TransactResponse } from "./wire";
import type { HoldEndRequest, OperationStep } from "./writes";

interface Savepoint {
  /** Of its entry. */
  position: number;
  /** What the server calls it, once the entries before it are sent. */
  name?: string;
}

export type Entry =
  | { operation: OperationStep["operation"]; lease?: string }
  | { holdEnd: HoldEndRequest }
  | { begins: Savepoint }
  | { backTo: Savepoint };

/** Entries wait for the next read or the commit, so a savepoint without reads costs nothing. */
export class Draft {
  private taken = 0; // of the entries
  private readonly open: Savepoint[] = [];

  /** With the entries of another attempt, it makes the same writes. */
  constructor(readonly entries: Entry[] = []) {}

  get inSavepoint(): boolean {
    return this.open.length > 0;
  }

  keys(): Buffer[] {
    return this.entries.flatMap((entry) => ("operation" in entry ? [entry.operation.key] : []));
  }

  beginSavepoint(): Savepoint {
    const savepoint = { position: this.entries.length };
    this.entries.push({ begins: savepoint });
    this.open.push(savepoint);
    return savepoint;
  }

  endSavepoint(savepoint: Savepoint, keep: boolean): void {
    if (this.open.pop() !== savepoint) {
      throw new Invalid("two savepoints overlap; await each before you begin the next");
    }
    if (keep) return;
    if (savepoint.position >= this.taken) this.entries.length = savepoint.position;
    else this.entries.push({ backTo: savepoint });
  }

  takeUnsent(): Entry[] {
    const unsent = this.entries.slice(this.taken);
    this.taken = this.entries.length;
    return unsent;
  }
}

/** Neighbouring writes under one lease share a step. `last` is the answer to the step before. */
export async function sendEntries(
  entries: Entry[], last: TransactResponse,
  exchange: (step: TransactRequest) => Promise<TransactResponse>,
): Promise<void> {
  let operations: OperationStep["operation"][] = [];
  for (const [at, entry] of entries.entries()) {
    if ("begins" in entry) {
      entry.begins.name = last.savepoint;
    } else if ("backTo" in entry) {
      last = await exchange({ rollBackTo: entry.backTo.name });
    } else if ("holdEnd" in entry) {
      last = await exchange({ write: { holdEnds: [entry.holdEnd] } });
    } else {
      operations.push(entry.operation);
      const next = entries.at(at + 1);
      if (next && "operation" in next && next.lease === entry.lease) continue;
      last = await exchange({ write: { operations }, lease: entry.lease });
      operations = [];
    }
  }
}
