// Reads that may take several requests, for clients and transactions alike.
import { Invalid } from "./errors";
import type { ShownPage } from "./unread";
import { Row, toBytes, toSpan, type Data, type Span } from "./values";
import { promised, type GetResponse, type PipeReply, type ScanRequest } from "./wire";

const PAGE_ROWS = 1000;

export interface ScanOptions {
  /** At most so many rows. */
  limit?: number;
  /** The last key comes first. */
  reverse?: boolean;
  /** Goes on behind this key, such as the last of an earlier scan. It never expires. */
  after?: Data;
  /** The rows have empty values. */
  keysOnly?: boolean;
}

/** What is left of the span. It includes `after`, since the server refuses an empty span. */
export function toScanSpan(
  span: Span, { after = "", reverse }: ScanOptions,
): { start: Buffer; end: Buffer } {
  const { start, end } = toSpan(span);
  const key = toBytes(after);
  if (key.length === 0) return { start, end };
  if (key.compare(start) < 0 || (end.length > 0 && key.compare(end) >= 0)) {
    throw new Invalid("after lies outside of the scan; give the last key of the same scan");
  }
  return reverse ? { start, end: Buffer.concat([key, Buffer.of(0)]) } : { start: key, end };
}

export function newRow(
  key: Buffer, { value, version, expiresAtMs }: Omit<GetResponse, "found" | "asOf">,
): Row {
  const expiresAt = expiresAtMs === "0" ? undefined : new Date(Number(expiresAtMs));
  return new Row(key, value, BigInt(version), expiresAt);
}

export function rowOf(key: Buffer, answer: GetResponse): Row | undefined {
  return answer.found ? newRow(key, answer) : undefined;
}

export function toKeys(keys: readonly Data[]): Buffer[] {
  if (!Array.isArray(keys)) throw new TypeError("expected an array of keys; use get() for one key");
  return Array.from(keys, (key: Data) => toBytes(key));
}

/** `ask` takes the remaining keys, and the version at which the first ones were read. */
export async function getAll(
  wanted: Buffer[], ask: (rest: Buffer[], asOf?: string) => Promise<PipeReply>,
): Promise<(Row | undefined)[]> {
  const rows: (Row | undefined)[] = [];
  for (let asOf: string | undefined; rows.length < wanted.length;) {
    const answer = promised((await ask(wanted.slice(rows.length), asOf)).batchGet);
    for (const result of answer.results) rows.push(rowOf(wanted[rows.length], result));
    asOf = answer.asOf;
  }
  return rows;
}

/** Only a page of a transaction has `shown`. */
type Page = Pick<PipeReply, "scan"> & { shown?: ShownPage };

/** The rows of a scan, in order. After an error, iterating again goes on where it stopped. */
export class Scan implements AsyncIterable<Row> {
  private asOf = 0n;
  private rows: Row[] = []; // the next one is last
  private shown?: ShownPage; // of those rows
  private more = true; // pages
  private left: number; // rows that may still be shown
  private readonly after: Buffer;

  /** @internal */
  constructor(
    private readonly request: ScanRequest,
    private readonly ask: (request: ScanRequest) => Promise<Page>,
    { limit: left = Infinity, after = "" }: ScanOptions,
  ) {
    [this.left, this.after] = [left, toBytes(after)];
    if (left < 0 || Math.floor(left) !== left) {
      throw new Invalid(`a limit cannot be ${left}; leave it out to get all rows`);
    }
  }

  /** Of the snapshot, from the first row or the end on. Watch `after` it. */
  get version(): bigint {
    if (this.asOf > 0n) return this.asOf;
    throw new Invalid("the scan has read nothing yet; iterate it before you take its version");
  }

  async *[Symbol.asyncIterator](): AsyncIterator<Row> {
    while (this.left > 0) {
      const row = this.rows.pop();
      if (!row) {
        this.shown?.pass();
        if (!this.more) return;
        await this.readPage();
      } else if (!this.shown || this.shown.show(row.key)) {
        this.left--;
        yield row;
      }
    }
  }

  /** All remaining rows. */
  async toArray(): Promise<Row[]> {
    const rows = [];
    for await (const row of this) rows.push(row);
    return rows;
  }

  private async readPage(): Promise<void> {
    this.request.rowLimit = Math.min(this.left, PAGE_ROWS);
    const { scan, shown } = await this.ask(this.request);
    const page = promised(scan);
    const rows = page.rows.filter((row) => !row.key.equals(this.after));
    this.rows = rows.map((row) => newRow(row.key, row)).reverse();
    this.request.pageToken = page.nextPageToken;
    [this.shown, this.more] = [shown, page.more];
    this.asOf = BigInt(page.asOf);
  }
}
