// Bounds the transactions that run at once, so that a burst does not time out as a whole.
import { AsyncLocalStorage } from "node:async_hooks";

import { Line } from "./line";
import type { Attempts } from "./session";

const TRANSACTIONS_MAX = 64;
const NESTED_MAX = 16; // of one transaction

interface Place {
  left: boolean;
  nested?: Line;
}

/**
 * A transaction keeps its place through all its runs. Those that its function starts have a line
 * of their own, since they would otherwise wait for the place of their caller.
 */
export class Places {
  private readonly line = new Line(TRANSACTIONS_MAX);
  private readonly caller = new AsyncLocalStorage<Place>();
  private running = 0;
  private usualMs = 0; // of recent transactions

  async run<T>(attempts: Attempts, transaction: () => Promise<T>): Promise<T> {
    const outer = this.caller.getStore();
    const line = outer && !outer.left ? outer.nested ??= new Line(NESTED_MAX) : this.line;
    // One that would run out of time half-way leaves its turn to one that can commit.
    const neededMs = (): number => Math.min(2 * this.usualMs, attempts.timeoutMs / 4);
    if (!line.tryEnter(false)) await attempts.waitIn(line, neededMs);
    const [place, began] = [{ left: false }, performance.now()];
    this.running++;
    try {
      return await this.caller.run(place, transaction);
    } finally {
      place.left = true;
      this.usualMs += (performance.now() - began - this.usualMs) / 16;
      // While it is enabled, it slows down every promise of the process.
      if (--this.running === 0) this.caller.disable();
      line.leave();
    }
  }
}
