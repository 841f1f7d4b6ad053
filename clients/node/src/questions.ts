// Questions about a span, and the current version.
import { Invalid } from "./errors";
import type { Session } from "./session";
import { toMoment, toSpan, type CallOptions, type Moment, type Span } from "./values";
import { KEY_VALUE } from "./wire";

const PARTS_MAX = 512;
const BOUNDS_MAX = 16_384;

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

/**
 * The keys behind `least` and up to `greatest` at which ranges begin, as a hint. A user who may not
 * scan there gets none.
 */
export async function rangeBounds(
  session: Session, least: Buffer, greatest: Buffer, options: CallOptions,
): Promise<Buffer[]> {
  const end = Buffer.concat([greatest, Buffer.of(0)]);
  // A cluster that does not answer should be reported by the write, and not much later.
  const timeoutMs = Math.ceil((options.timeoutMs ?? session.timeoutMs) / 4);
  const bounds: Buffer[] = [];
  for (let start = least; start.compare(greatest) < 0 && bounds.length < BOUNDS_MAX;) {
    const request = { start, end, parts: PARTS_MAX, atRanges: true };
    try {
      const attempts = session.reading({ ...options, timeoutMs });
      const { keys } = await session.unary(KEY_VALUE.SplitKeys, request, attempts);
      bounds.push(...keys);
      if (keys.length < PARTS_MAX - 1) break;
    } catch {
      break; // Batches then cross ranges, which is only slower. They report what else is wrong.
    }
    start = bounds[bounds.length - 1];
  }
  return bounds;
}

/** Whether a scan finds no key from `least` up to `greatest`, and no other writers. */
export async function takesLoad(
  session: Session, least: Buffer, greatest: Buffer, options: CallOptions,
): Promise<boolean> {
  const end = Buffer.concat([greatest, Buffer.of(0)]);
  const timeoutMs = Math.ceil((options.timeoutMs ?? session.timeoutMs) / 4); // as in rangeBounds
  try {
    const { scan } = await session.piped(
      { scan: { start: least, end, keysOnly: true, rowLimit: 1, mode: "READ_MODE_PART" } },
      session.reading({ ...options, timeoutMs }));
    return scan?.takesLoads === true && scan.rows.length === 0 && !scan.more;
  } catch {
    return false; // The user may lack the permission to read. A write reports all else.
  }
}

export async function currentVersion(session: Session, options: CallOptions): Promise<bigint> {
  const answer = await session.unary(KEY_VALUE.CurrentVersion, {}, session.reading(options));
  return BigInt(answer.version);
}
