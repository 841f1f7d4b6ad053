// Bounds the transactions that keep the cluster busy, so that a burst does not time out as a whole.
//
// 1. A transaction waits for a place before its first step. It has one while it reads, commits, or
//    pauses between runs. A slow server frees no place, so it never gets more work.
// 2. A function that waits for anything else gives up its place. Its next step takes one at once,
//    even beyond the bound, since those that have places may be waiting for its locks.
// 3. For the same reason, one that a function starts waits in another line than that function's.
import { AsyncLocalStorage } from "node:async_hooks";

import { Line } from "./line";
import type { Attempts } from "./session";

const TRANSACTIONS_MAX = 64;
const IDLE_MS = 10;

/** Of one call of `transact`. */
export class Place {
  ended = false;
  enteredAt?: number;
  private entering?: Promise<void>;
  private isHeld = false;
  private inFunction = false;
  private steps = 0; // that are under way
  private idle?: NodeJS.Timeout;

  constructor(
    readonly depth: number, private readonly line: Line, private readonly wait: () => Promise<void>,
  ) {}

  async runFunction<T>(body: () => T | Promise<T>): Promise<T> {
    this.inFunction = true;
    this.update();
    try {
      return await body();
    } finally {
      this.inFunction = false;
      this.update();
    }
  }

  async runStep<T>(step: () => Promise<T>): Promise<T> {
    await (this.entering ??= this.enter());
    this.steps++;
    this.update();
    try {
      return await step();
    } finally {
      this.steps--;
      this.update();
    }
  }

  end(): void {
    this.ended = true;
    this.update();
  }

  private async enter(): Promise<void> {
    if (!this.line.tryEnter(false)) await this.wait();
    this.enteredAt = performance.now();
    this.isHeld = true;
  }

  private update(): void {
    if (this.enteredAt === undefined) return;
    clearTimeout(this.idle);
    if (this.ended) this.leave();
    else if (this.steps > 0 || !this.inFunction) this.isHeld ||= this.line.tryEnter(true);
    else this.idle = setTimeout(() => this.leave(), IDLE_MS);
  }

  private leave(): void {
    if (this.isHeld) this.line.leave();
    this.isHeld = false;
  }
}

export class Places {
  private readonly lines: Line[] = []; // by how deeply their transactions are nested
  private readonly caller = new AsyncLocalStorage<Place>();
  private running = 0;
  private usualMs = 0; // of recent transactions

  async run<T>(attempts: Attempts, transaction: (place: Place) => Promise<T>): Promise<T> {
    const outer = this.caller.getStore();
    const depth = outer && !outer.ended ? outer.depth + 1 : 0;
    const line = this.lines[depth] ??= new Line(TRANSACTIONS_MAX);
    // One that would run out of time half-way leaves its turn to one that can commit.
    const neededMs = (): number => Math.min(2 * this.usualMs, attempts.timeoutMs / 4);
    const place = new Place(depth, line, () => attempts.waitIn(line, neededMs));
    this.running++;
    try {
      return await this.caller.run(place, transaction, place);
    } finally {
      const { enteredAt } = place;
      if (enteredAt) this.usualMs += (performance.now() - enteredAt - this.usualMs) / 16;
      // While it is enabled, it slows down every promise of the process.
      if (--this.running === 0) this.caller.disable();
      place.end();
    }
  }
}
