// Listening to an AbortSignal that thousands of calls may share.
import { Aborted } from "./errors";

// A signal gets one listener: Node warns of more than ten, and adds each in linear time.
const listeners = new WeakMap<AbortSignal, Set<() => void>>();

function listenersOf(signal: AbortSignal): Set<() => void> {
  const known = listeners.get(signal);
  if (known) return known;
  const all = new Set<() => void>();
  signal.addEventListener("abort", () => all.forEach((each) => each()), { once: true });
  listeners.set(signal, all);
  return all;
}

/** Calls the listener at once if the signal is aborted. Returns what stops the listening. */
export function onAbort(signal: AbortSignal, listener: () => void): () => void {
  const all = listenersOf(signal);
  if (signal.aborted) listener();
  else all.add(listener);
  return () => all.delete(listener);
}

export function aborted(signal?: AbortSignal): Aborted {
  return new Aborted("the call was aborted by its signal", { cause: signal?.reason });
}
