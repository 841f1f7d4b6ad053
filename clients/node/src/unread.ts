// What a transaction's scans have shown to its function. A page is guarded as a whole, so the
// commit names the part that the function never saw, which then causes no conflict.
import type { Draft } from "./drafts";
import type { Interval } from "./wire";

// Intervals that find no room in a commit stay guarded.
const INTERVALS_MAX = 10_000;
const BYTES_MAX = 2 << 20;

/** A page of a transaction's scan. */
export class ShownPage {
  private lastKey?: string; // that the function has taken, one character a byte
  private isPassed = false;

  /** Without `guarded`, the commit cannot take anything from its guard. */
  constructor(
    private readonly draft: Draft, private readonly guarded: Interval | null,
    private readonly reverse: boolean,
  ) {}

  /** Whether the function gets the row, which it does unless it has deleted the key. */
  show(key: Buffer): boolean {
    const text = key.toString("latin1"); // the function may change the buffer
    if (this.draft.hasDeleted(text)) return false;
    this.lastKey = text;
    return true;
  }

  /** The function has asked for a row behind the page, so it depends on all of it. */
  pass(): void {
    this.isPassed = true;
  }

  /** What lies behind the last row that was taken, unless that is nothing. */
  unread(): Interval | undefined {
    if (!this.guarded || this.isPassed) return undefined;
    let { start, end } = this.guarded;
    if (this.lastKey !== undefined && this.reverse) end = Buffer.from(this.lastKey, "latin1");
    else if (this.lastKey !== undefined) start = Buffer.from(`${this.lastKey}\0`, "latin1");
    return end.length === 0 || start.compare(end) < 0 ? { start, end } : undefined;
  }
}

export function unreadOf(pages: ShownPage[]): Interval[] {
  const intervals: Interval[] = [];
  let bytes = 0;
  for (const page of pages) {
    const rest = page.unread();
    if (!rest || intervals.length === INTERVALS_MAX || bytes >= BYTES_MAX) continue;
    intervals.push(rest);
    bytes += rest.start.length + rest.end.length;
  }
  return intervals;
}
