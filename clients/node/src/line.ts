// Bounds the calls that are under way, so that their retries cannot crowd each other out.
import { onAbort } from "./abort";
import { timerMs } from "./values";

type Turn = (entered: boolean) => void;

/** Calls wait in order, and only while all places are taken. One that has entered must leave. */
export class Line {
  private entered = 0;
  private readonly waiting = new Set<Turn>();
  // It sees later additions. A new iterator for each turn would walk over the deleted ones again.
  private readonly turns = this.waiting.values();

  constructor(private readonly places: number) {}

  tryEnter(urgent: boolean): boolean {
    if (this.entered >= this.places && !urgent) return false;
    this.entered++;
    return true;
  }

  /** Whether the call has entered. */
  wait(timeoutMs: number, signal?: AbortSignal): Promise<boolean> {
    if (signal?.aborted) return Promise.resolve(false);
    return new Promise((resolve) => {
      const turn: Turn = (entered) => {
        this.waiting.delete(turn);
        clearTimeout(timer);
        stopListening?.();
        resolve(entered);
      };
      const timer = setTimeout(() => turn(false), timerMs(timeoutMs));
      const stopListening = signal && onAbort(signal, () => turn(false));
      this.waiting.add(turn);
    });
  }

  leave(): void {
    if (this.waiting.size === 0 || this.entered > this.places) this.entered--;
    else this.turns.next().value?.(true);
  }
}
