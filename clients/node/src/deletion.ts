// Deleting all keys of a span: by a step of a write, or by a call that also counts them.
/* eslint-disable prefer-rest-params -- a rest parameter would show in the declared types */
import { Invalid, NotDone, quoted, Unknown } from "./errors";
import type { Session } from "./session";
import {
  BEHIND_ALL_TUPLES, checkCount, checkOptions, isInterval, toSpan, type CallOptions, type Span,
} from "./values";
import { KEY_VALUE } from "./wire";
import type { ConsentOptions, OperationStep } from "./writes";

// A server that worked until the deadline would always look overdue.
const DELETE_BRIEFLY = { ...KEY_VALUE.DeleteSpan, headers: { "flotilla-brief": "1" } };

export interface ClearOptions {
  /** Allows the span "" or the prefix of the empty tuple, which have every key. */
  everything?: boolean;
  /** Allows a span with a start and no end, which reaches to the last key. */
  toLastKey?: boolean;
}

export interface DeleteSpanOptions extends ClearOptions, CallOptions, ConsentOptions {}

function toDoomedSpan(
  span: Span, { everything, toLastKey }: ClearOptions,
): { start: Buffer; end: Buffer } {
  const { start, end } = toSpan(span);
  for (const name of ["start", "end"] as const) {
    if (typeof span === "object" && name in span && (span as never)[name] == null) {
      throw new TypeError(`the span's ${name} has no value; leave it out to have no ${name}`);
    }
  }
  const isEndless = end.length === 0 || BEHIND_ALL_TUPLES.has((span as { end: Buffer }).end);
  if ((start.length === 0 && isEndless) !== Boolean(everything)) {
    throw new Invalid(everything
      ? 'with everything, the span must be ""'
      : "this span has every key; to delete them all, give { everything: true }");
  }
  if (isEndless && isInterval(span) && !everything && !toLastKey) {
    throw new Invalid(`the span has no end, so it has every key from ${quoted(start)} on, whatever `
      + "its prefix; give a prefix or an end, or else { toLastKey: true }");
  }
  if (end.length > 0 && start.compare(end) > 0) {
    throw new Invalid("the span to delete ends before its start; swap start and end");
  }
  return { start, end };
}

/**
 * Deletes the keys of a prefix or an interval, and takes as long for any number of them. A write
 * can have 100 clears, and a hold none.
 */
export function clear(span: Span, options: ClearOptions = {}): OperationStep {
  checkCount("clear", arguments, 2);
  checkOptions(options, "everything", "toLastKey");
  const { start, end } = toDoomedSpan(span, options);
  // The server takes the least key for an empty start, and that may be the write's anchor.
  const key = start.length > 0 ? start : Buffer.of(0);
  return { operation: { key, clear: { end, toLastKey: end.length === 0 } } };
}

/**
 * The server clears the span, and then counts it in as many calls as that takes. Below cluster
 * version 11, each call deletes some portions.
 */
export async function deleteSpan(
  session: Session, span: Span, options: DeleteSpanOptions,
): Promise<number> {
  const { start, end } = toDoomedSpan(span, options);
  const request = {
    start, end, toLastKey: end.length === 0, asOf: "0",
    ...options.mayDamageLedgers && { mayDamageLedgers: true },
  };
  for (let deleted = 0, begun = false; ;) {
    const attempts = session.writing(options);
    try {
      const answer = await session.unary(DELETE_BRIEFLY, request, attempts);
      deleted += Number(answer.deleted);
      if (!answer.more) return deleted;
      const isCleared = answer.clearedAt !== "0";
      begun = request.asOf !== "0" || deleted > 0 || isCleared; // the first may only get `asOf`
      // Even a 0 would be sent, and an older server refuses a field that it does not know.
      if (isCleared) Object.assign(request, { clearedAt: answer.clearedAt });
      [request.start, request.asOf] = [answer.resume, answer.asOf];
    } catch (error) {
      if (!begun || !(error instanceof NotDone)) throw error;
      const text = `keys of the span may be deleted; repeat the call: ${error.message}`;
      throw Object.assign(new Unknown(text), { cause: error });
    }
  }
}
