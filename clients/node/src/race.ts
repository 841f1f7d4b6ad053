// An attempt that is overdue goes on, and the rest of the call runs beside it.
import { Failure, type Owner } from "./link";

/**
 * How long a client's answers take. While all are slow, none is overdue, so slowness adds no work.
 * One slow answer among quick ones changes nothing.
 */
export class Pace {
  usualMs = 0;
  private lastMs = Infinity;

  note(tookMs: number): void {
    this.usualMs = Math.min(tookMs, this.lastMs);
    this.lastMs = tookMs;
  }
}

/** The first answer or final failure counts. Any other failure counts only if it is the last. */
export class Race<T> implements Owner {
  over = false;
  private running = 0;
  private readonly withdrawals: (() => void)[] = [];

  constructor(
    private readonly resolve: (answer: T) => void,
    private readonly reject: (error: unknown) => void,
  ) {}

  /** `attempts` are made one after the other, and reject with the last one's failure. */
  add(attempts: Promise<T>): void {
    this.running++;
    attempts.then((answer) => {
      this.end();
      this.resolve(answer);
    }, (error: unknown) => {
      if (--this.running > 0 && error instanceof Failure && !error.isFinal) return;
      this.end();
      this.reject(error);
    });
  }

  onEnd(withdraw: () => void): void {
    this.withdrawals.push(withdraw);
  }

  private end(): void {
    this.over = true;
    for (const withdraw of this.withdrawals.splice(0)) withdraw();
  }
}
