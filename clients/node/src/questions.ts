// Questions about a span, and the current version.
import { Invalid } from "./errors";
import type { Session } from "./session";
import { toMoment, toSpan, type CallOptions, type Moment, type Span } from "./values";
import { KEY_VALUE } from "./wire";

const PARTS_MAX = 512;

export interface CountOptions extends CallOptions {
  /** The version or time at which the keys are counted. The default is now. */
  at?: Moment;
}

/** About what a scan of a span would return. */
export interface Estimate {
  /** Of keys and values. */
  bytes: number;
  rows: number;
}

export async function count(session: Session, span: Span, options: CountOptions): Promise<number> {
  let request = { ...toSpan(span), at: toMoment(options.at ?? 0n) };
  for (let total = 0; ;) {
    const answer = await session.unary(KEY_VALUE.Count, request, session.reading(options));
    total += Number(answer.count);
    if (!answer.more) return total;
    request = { start: answer.resume, end: request.end, at: answer.asOf };
  }
}

export async function estimate(
  session: Session, span: Span, options: CallOptions,
): Promise<Estimate> {
  const answer = await session.unary(KEY_VALUE.Estimate, toSpan(span), session.reading(options));
  return { bytes: Number(answer.bytes), rows: Number(answer.rows) };
}

export async function splitKeys(
  session: Session, span: Span, parts: number, options: CallOptions,
): Promise<Buffer[]> {
  if (!Number.isInteger(parts)) throw new TypeError("expected a whole number of parts");
  if (parts < 1 || parts > PARTS_MAX) {
    throw new Invalid(`a span is divided into 1 to ${PARTS_MAX} parts, not ${parts}; for more, ` +
      "divide each part again");
  }
  const request = { ...toSpan(span), parts };
  return (await session.unary(KEY_VALUE.SplitKeys, request, session.reading(options))).keys;
}

export async function currentVersion(session: Session, options: CallOptions): Promise<bigint> {
  const answer = await session.unary(KEY_VALUE.CurrentVersion, {}, session.reading(options));
  return BigInt(answer.version);
}
