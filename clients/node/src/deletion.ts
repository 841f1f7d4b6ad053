// Deleting all keys of a span, a portion at a time.
import { Invalid, NotDone, quoted, Unknown } from "./errors";
import type { Session } from "./session";
import { BEHIND_ALL_TUPLES, isInterval, toSpan, type CallOptions, type Span } from "./values";
import { KEY_VALUE } from "./wire";
import type { ConsentOptions } from "./writes";

// A server that worked until the deadline would always look overdue.
const DELETE_BRIEFLY = { ...KEY_VALUE.DeleteSpan, headers: { "flotilla-brief": "1" } };

export interface DeleteSpanOptions extends CallOptions, ConsentOptions {
  /** Allows the span "" or the prefix of the empty tuple, which have every key. */
  everything?: boolean;
  /** Allows a span with a start and no end, which reaches to the last key. */
  toLastKey?: boolean;
}

function toDoomedSpan(
  span: Span, { everything, toLastKey }: DeleteSpanOptions,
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
      begun = request.asOf !== "0" || deleted > 0; // the first may only get `asOf`
      [request.start, request.asOf] = [answer.resume, answer.asOf];
    } catch (error) {
      if (!begun || !(error instanceof NotDone)) throw error;
      const text = `a part of the span may be deleted; repeat the call: ${error.message}`;
      throw Object.assign(new Unknown(text), { cause: error });
    }
  }
}
