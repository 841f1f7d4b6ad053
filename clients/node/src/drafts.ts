// The writes of a transaction, with its savepoints, and the steps that send them.
import { Invalid } from "./errors";
import type { TransactRequest } from "./wire";
import type { HoldEndRequest, OperationStep } from "./writes";

interface Savepoint {
  /** Of its entry. */
  position: number;
  /** So many came before it. */
  flips: number;
  clears: number;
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
  private readonly clears: { start: string; end: string }[] = []; // an empty end sets no limit
  // A key counts as deleted if a clear has it. Its last operation since then may reverse that, and
  // then this set has the result of `sinceClear`.
  private readonly flipped = new Set<string>();
  private readonly flips: string[] = []; // those that have entered or left that set, in order

  /** With the entries of another attempt, it makes the same writes. */
  constructor(readonly entries: Entry[] = []) {}

  get inSavepoint(): boolean {
    return this.open.length > 0;
  }

  writesKey(key: Buffer): boolean {
    return this.lastClear(key.toString("latin1")) > 0
      || this.entries.some((entry) => "operation" in entry && entry.operation.key.equals(key));
  }

  firstKey(): Buffer | undefined {
    return this.entries.find((entry) => "operation" in entry)?.operation.key;
  }

  hasWritten(): boolean {
    return this.entries.some((entry) => "operation" in entry || "holdEnd" in entry);
  }

  /** Whether the last operation on the key is a delete or a clear. */
  hasDeleted(key: string): boolean {
    const last = this.lastClear(key);
    return last > 0 !== this.flipped.has(sinceClear(last, key));
  }

  write(operation: OperationStep["operation"], lease?: string): void {
    this.entries.push({ operation, lease });
    const { clear, remove } = operation;
    if (!clear && !remove && this.flipped.size + this.clears.length === 0) return;
    const key = operation.key.toString("latin1");
    if (clear) {
      this.clears.push({ start: key, end: (clear.end as Buffer).toString("latin1") });
    } else if (Boolean(remove) !== this.hasDeleted(key)) {
      const name = sinceClear(this.lastClear(key), key);
      this.flips.push(name);
      this.flip(name);
    }
  }

  beginSavepoint(): Savepoint {
    const savepoint = {
      position: this.entries.length, flips: this.flips.length, clears: this.clears.length,
    };
    this.entries.push({ begins: savepoint });
    this.open.push(savepoint);
    return savepoint;
  }

  endSavepoint(savepoint: Savepoint, keep: boolean): void {
    if (this.open.pop() !== savepoint) {
      throw new Invalid("two savepoints overlap; await each before you begin the next");
    }
    if (keep) return;
    for (const name of this.flips.splice(savepoint.flips)) this.flip(name);
    this.clears.length = savepoint.clears;
    if (savepoint.position >= this.taken) this.entries.length = savepoint.position;
    else this.entries.push({ backTo: savepoint });
  }

  /** Savepoints that have ended need no name, and are left out. */
  takeUnsent(): Entry[] {
    const unsent = this.entries.slice(this.taken);
    this.taken = this.entries.length;
    return unsent.filter((entry) => !("begins" in entry) || this.open.includes(entry.begins));
  }

  /** The number of the last clear that has the key, from 1 on; or 0. */
  private lastClear(key: string): number {
    for (let number = this.clears.length; number > 0; number--) {
      const { start, end } = this.clears[number - 1];
      if (start <= key && (end === "" || key < end)) return number;
    }
    return 0;
  }

  private flip(name: string): void {
    if (!this.flipped.delete(name)) this.flipped.add(name);
  }
}

/** Names a key for the time after a clear, so that a later clear overrules all earlier flips. */
function sinceClear(clear: number, key: string): string {
  return `${clear} ${key}`;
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
