// Listening to an AbortSignal that thousands of calls may share.
import { Aborted, Unknown } from "./errors";

/** A signal gets one listener: Node warns of more than ten, and adds each in linear time. */
class Listeners extends Set<() => void> {
  readonly callAll = (): void => this.forEach((each) => each());
}

const listeners = new WeakMap<AbortSignal, Listeners>();

/** Calls the listener at once if the signal is aborted. Returns what stops the listening. */
export function onAbort(signal: AbortSignal, listener: () => void): () => void {
  const all = listeners.get(signal) ?? new Listeners();
  listeners.set(signal, all);
  if (signal.aborted) {
    listener();
  } else {
    if (all.size === 0) signal.addEventListener("abort", all.callAll, { once: true });
    all.add(listener);
  }
  return () => {
    // While it has a listener, Node does not free a signal of AbortSignal.any or .timeout.
    if (all.delete(listener) && all.size === 0) signal.removeEventListener("abort", all.callAll);
  };
}

/** Rethrows the error of a call that makes several requests, with the reason of its abort. */
export function withReason(signal?: AbortSignal): (error: unknown) => never {
  return (error) => {
    if (error instanceof Unknown && signal?.aborted) error.cause = signal.reason;
    throw error;
  };
}

export function aborted(signal?: AbortSignal): Aborted {
  return new Aborted("the call was aborted by its signal", { cause: signal?.reason });
}
