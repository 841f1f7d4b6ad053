// The writes of a transaction, with its savepoints, and the steps that send them.
import { Invalid } from "./errors";
import type { TransactRequest } from "./wire";
import type { HoldEndRequest, OperationStep } from "./writes";

interface Savepoint {
  /** Of its entry. */
  position: number;
  /** So many came before it. */
  flips: number;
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
  // These keys have one character a byte.
  private readonly deleted = new Set<string>(); // those whose last operation is a delete
  private readonly flips: string[] = []; // those that have entered or left that set, in order

  /** With the entries of another attempt, it makes the same writes. */
  constructor(readonly entries: Entry[] = []) {}

  get inSavepoint(): boolean {
    return this.open.length > 0;
  }

  keys(): Buffer[] {
    return this.entries.flatMap((entry) => ("operation" in entry ? [entry.operation.key] : []));
  }

  firstKey(): Buffer | undefined {
    return this.entries.find((entry) => "operation" in entry)?.operation.key;
  }

  hasWritten(): boolean {
    return this.entries.some((entry) => "operation" in entry || "holdEnd" in entry);
  }

  hasDeleted(key: string): boolean {
    return this.deleted.has(key);
  }

  write(operation: OperationStep["operation"], lease?: string): void {
    this.entries.push({ operation, lease });
    const deletes = Boolean(operation.remove);
    if (!deletes && this.deleted.size === 0) return;
    const key = operation.key.toString("latin1");
    if (deletes === this.deleted.has(key)) return;
    this.flips.push(key);
    this.flip(key);
  }

  beginSavepoint(): Savepoint {
    const savepoint = { position: this.entries.length, flips: this.flips.length };
    this.entries.push({ begins: savepoint });
    this.open.push(savepoint);
    return savepoint;
  }

  endSavepoint(savepoint: Savepoint, keep: boolean): void {
    if (this.open.pop() !== savepoint) {
      throw new Invalid("two savepoints overlap; await each before you begin the next");
    }
    if (keep) return;
    for (const key of this.flips.splice(savepoint.flips)) this.flip(key);
    if (savepoint.position >= this.taken) this.entries.length = savepoint.position;
    else this.entries.push({ backTo: savepoint });
  }

  /** Savepoints that have ended need no name, and are left out. */
  takeUnsent(): Entry[] {
    const unsent = this.entries.slice(this.taken);
    this.taken = this.entries.length;
    return unsent.filter((entry) => !("begins" in entry) || this.open.includes(entry.begins));
  }

  private flip(key: string): void {
    if (!this.deleted.delete(key)) this.deleted.add(key);
  }
}

/** Neighbouring writes under one lease share a step. */
export function addStep(
  steps: TransactRequest[], entry: Exclude<Entry, { begins: unknown }>,
): void {
  const last = steps.at(-1);
  if ("backTo" in entry) {
    steps.push({ rollBackTo: entry.backTo.name });
  } else if ("holdEnd" in entry) {
    steps.push({ write: { holdEnds: [entry.holdEnd] } });
  } else if (last?.write?.operations && last.lease === entry.lease) {
    last.write.operations.push(entry.operation);
  } else {
    steps.push({ write: { operations: [entry.operation] }, lease: entry.lease });
  }
}
