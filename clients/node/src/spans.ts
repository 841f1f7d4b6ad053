// What a client remembers of its hints: spans of keys that do not overlap, each with a node.
import type { PipeCall } from "./wire";

// Beyond either bound, a new span takes the place of others.
export const SPANS_MAX = 16384;
const BYTES_MAX = 4 << 20;
const KEY_BYTES_MAX = 4096;

/** One character a byte. Such texts sort as keys do, and keep no message alive. */
type Bound = string;

interface Span {
  start: Bound;
  /** Empty: behind the last key. */
  end: Bound;
  node: string;
}

/** A step of a transaction has none: it stays with the server of the other steps. */
function anchorOf({ guards = [], operations = [] }: NonNullable<PipeCall["write"]>): unknown {
  if (guards.at(0)?.anchor !== undefined) return undefined;
  const insert = operations.find((operation) => operation.insert !== undefined);
  return (insert ?? operations.at(0) ?? guards.at(0))?.key;
}

/** The key whose leader should get the call. Without one, any server is as good. */
export function keyOf({ write, get, batchGet, scan }: PipeCall): Buffer | undefined {
  if (get?.mode === "READ_MODE_STALE" || get?.mode === "READ_MODE_FOLLOWER") return undefined;
  if (scan?.reverse) return undefined;
  const key = write ? anchorOf(write) : get?.key ?? batchGet?.keys?.at(0) ?? scan?.start;
  return Buffer.isBuffer(key) ? key : undefined;
}

function endsAfter(end: Bound, key: Bound): boolean {
  return end === "" || end > key;
}

export class Spans {
  private spans: Span[] = [];
  private bytes = 0;

  get size(): number {
    return this.spans.length;
  }

  find(key: Buffer): string | undefined {
    const bound = key.toString("latin1");
    const span = this.spans.at(this.seek(bound));
    return span && span.start <= bound ? span.node : undefined;
  }

  /** Drops the spans that overlap it. One that makes no sense is ignored. */
  put(first: Buffer, behind: Buffer, node: string): void {
    const [start, end] = [first.toString("latin1"), behind.toString("latin1")];
    if (!endsAfter(end, start) || Math.max(start.length, end.length) > KEY_BYTES_MAX) return;
    while (this.size >= SPANS_MAX || this.bytes + start.length + end.length > BYTES_MAX) {
      this.release(this.spans.splice(Math.floor(Math.random() * this.size), 1));
    }
    const from = this.seek(start);
    let to = from;
    while (to < this.size && endsAfter(end, this.spans[to].start)) to++;
    this.release(this.spans.splice(from, to - from, { start, end, node }));
    this.bytes += start.length + end.length;
  }

  forget(node: string): void {
    this.release(this.spans.filter((span) => span.node === node));
    this.spans = this.spans.filter((span) => span.node !== node);
  }

  private release(spans: Span[]): void {
    for (const { start, end } of spans) this.bytes -= start.length + end.length;
  }

  /** The position of the first span that ends after the key. */
  private seek(key: Bound): number {
    let [low, high] = [0, this.size];
    while (low < high) {
      const middle = (low + high) >> 1;
      if (endsAfter(this.spans[middle].end, key)) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}
