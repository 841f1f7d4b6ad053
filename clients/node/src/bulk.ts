// The bulk put. It gathers a bounded piece of the rows, sorts it, and writes it in batches.
//
// A batch ends at the bound of its range, if that is known, so it needs no locks. No key is in two
// batches of a piece, and a piece is written before the next begins, so the last value wins.
// A piece that does not fill in time is written as it is, so a slow source's rows are not held up.
import { Incomplete, Invalid, Unknown } from "./errors";
import { isRecord, toBytes, toDeadlineMs, toTtlMs, type CallOptions, type Data } from "./values";
import type { OperationStep } from "./writes";

const PIECE_ROWS = 100_000;
const PIECE_BYTES = 64 << 20;
const PIECE_WAIT_MS = 1000; // from its first row on
const BATCH_ROWS = 1000; // others' writes to the range wait while a batch is applied
const BATCH_BYTES = 1 << 20;
const LOAD_ROWS = 8000; // for an empty span, where a server takes a batch in as a table
const LOAD_BYTES = 4 << 20;
const WRITES_AT_ONCE = 8;
const KEY_BYTES_MAX = 4096;
const VALUE_BYTES_MAX = 1 << 20;

export type Pair = readonly [key: Data, value: Data];
export type Pairs = Iterable<Pair> | AsyncIterable<Pair>;

/** Such as a row of a scan, or `{ ...row, key }` for a copy under another key. */
export interface BulkRow {
  readonly key: Data;
  readonly value: Data;
  readonly expiresAt?: Date;
}

export type BulkRows = Pairs | Iterable<Pair | BulkRow> | AsyncIterable<Pair | BulkRow>;

export interface BulkOptions extends CallOptions {
  /** Keys without an `expiresAt` are deleted so long after their batch. At least 1,000. */
  ttlMs?: number;
}

interface Put {
  key: Buffer;
  put: Buffer;
  ttlMs?: number;
  expiresAtMs?: number;
}

type Write = (steps: OperationStep[]) => Promise<unknown>;
type Bounds = (least: Buffer, greatest: Buffer) => Promise<Buffer[]>;
type TakesLoad = (least: Buffer, greatest: Buffer) => Promise<boolean>;

function isPair(row: Pair | BulkRow): row is Pair {
  return Array.isArray(row) && (row as unknown[]).length === 2;
}

function toPut(row: Pair | BulkRow): Put {
  if (isPair(row)) return { key: toBytes(row[0]), put: toBytes(row[1]) };
  if (!isRecord(row)) throw new TypeError("expected a pair of a key and a value, or a row");
  if ("deleted" in row && row.deleted === true) {
    throw new Invalid("a bulk put cannot delete a key; leave out the events of deletions");
  }
  if ("ttlMs" in row) throw new TypeError("a row takes expiresAt; give ttlMs to putBulk()");
  const put = { key: toBytes(row.key), put: toBytes(row.value) };
  return row.expiresAt === undefined ? put : { ...put, expiresAtMs: toDeadlineMs(row.expiresAt) };
}

function exceedsABatch(rows: Put[]): boolean {
  return rows.length > BATCH_ROWS || rows.length > 1 &&
    rows.reduce((bytes, { key, put }) => bytes + key.length + put.length, 0) > BATCH_BYTES;
}

class Piece {
  /** These two count superseded rows too. */
  rows = 0;
  private bytes = 0;
  /** By the key in Latin-1, which sorts as its bytes do. */
  private readonly puts = new Map<string, Put>();

  get isFull(): boolean {
    return this.rows === PIECE_ROWS || this.bytes >= PIECE_BYTES;
  }

  add(put: Put): void {
    const { key, put: value } = put;
    if (key.length < 1 || key.length > KEY_BYTES_MAX) {
      throw new Invalid(`a key has 1 to ${KEY_BYTES_MAX} bytes, not ${key.length}`);
    }
    if (value.length > VALUE_BYTES_MAX) {
      throw new Invalid(`a value has at most ${VALUE_BYTES_MAX} bytes, not ${value.length}`);
    }
    this.puts.set(key.toString("latin1"), put);
    this.rows++;
    this.bytes += key.length + value.length;
  }

  async batches(boundsOf: Bounds, takesLoad: TakesLoad): Promise<OperationStep[][]> {
    const rows = [...this.puts].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, put]) => put);
    if (rows.length === 0) return [];
    const [least, greatest] = [rows[0].key, rows[rows.length - 1].key];
    const isLoad = exceedsABatch(rows) && await takesLoad(least, greatest);
    const [rowsMax, bytesMax] = isLoad ? [LOAD_ROWS, LOAD_BYTES] : [BATCH_ROWS, BATCH_BYTES];
    const bounds = await boundsOf(least, greatest);
    const batches: OperationStep[][] = [];
    let bytes = 0;
    let rank = 0;
    for (const operation of rows) {
      const { key, put } = operation;
      const former = rank;
      while (rank < bounds.length && bounds[rank].compare(key) <= 0) rank++;
      if (batches.length === 0 || batches.at(-1)?.length === rowsMax || bytes >= bytesMax ||
          rank > former) {
        batches.push([]);
        bytes = 0;
      }
      batches[batches.length - 1].push({ operation });
      bytes += key.length + put.length;
    }
    return batches;
  }
}

/** Writes stripes that lie far apart, and so reach different ranges. */
async function writeAll(write: Write, batches: OperationStep[][]): Promise<void> {
  const failures: unknown[] = [];
  const length = Math.ceil(batches.length / WRITES_AT_ONCE);
  await Promise.all(Array.from({ length: WRITES_AT_ONCE }, async (_, stripe) => {
    for (const batch of batches.slice(stripe * length, (stripe + 1) * length)) {
      if (failures.length > 0) return;
      await write(batch).catch((error: unknown) => failures.push(error));
    }
  }));
  if (failures.length === 0) return;
  const worst: unknown = failures.find((each) => each instanceof Unknown) ?? failures[0];
  throw worst;
}

/** Writes pieces one after the other, each when it is full or due. */
class Writer {
  written = 0;
  /** Of a piece. No later piece is written. */
  failure?: { cause: unknown };
  /** Settles when all flushed pieces are done with, and never rejects. The source waits for it. */
  writing?: Promise<void>;
  private piece = new Piece();
  private dueMs = 0;
  private timer?: NodeJS.Timeout;

  constructor(
    private readonly write: Write, private readonly bounds: Bounds,
    private readonly takesLoad: TakesLoad, private readonly ttlMs?: number,
  ) {}

  add(row: Pair | BulkRow): void {
    const put = toPut(row);
    if (this.ttlMs && !put.expiresAtMs) put.ttlMs = this.ttlMs;
    this.piece.add(put);
    if (this.piece.rows === 1) {
      this.dueMs = performance.now() + PIECE_WAIT_MS;
      this.timer = setTimeout(() => this.flush(), PIECE_WAIT_MS);
    }
    // A source that never returns to the event loop keeps the timer from firing.
    if (this.piece.isFull || performance.now() >= this.dueMs) this.flush();
  }

  flush(): void {
    clearTimeout(this.timer);
    const writing = this.writeAfter(this.writing, this.piece).then(() => {
      if (this.writing === writing) this.writing = undefined;
    });
    this.writing = writing;
    this.piece = new Piece();
  }

  private async writeAfter(earlier: Promise<void> | undefined, piece: Piece): Promise<void> {
    await earlier;
    if (this.failure) return;
    try {
      await writeAll(this.write, await piece.batches(this.bounds, this.takesLoad));
      this.written += piece.rows;
    } catch (cause) {
      this.failure = { cause };
    }
  }
}

function incomplete(written: number, state: string, cause: unknown): Incomplete {
  const text = `the first ${written} rows are written, ${state}: ${String(cause)}`;
  return Object.assign(new Incomplete(text, written), { cause });
}

export async function putBulk(
  write: Write, bounds: Bounds, takesLoad: TakesLoad, rows: BulkRows, ttlMs?: number,
): Promise<number> {
  if (!(Symbol.iterator in Object(rows) || Symbol.asyncIterator in Object(rows))) {
    throw new TypeError("expected an iterable of [key, value], such as Object.entries(values)");
  }
  const writer = new Writer(write, bounds, takesLoad, ttlMs === undefined ? ttlMs : toTtlMs(ttlMs));
  let badRow: { cause: unknown } | undefined;
  try {
    for await (const row of rows) {
      writer.add(row);
      if (writer.writing) await writer.writing;
      if (writer.failure) break;
    }
  } catch (cause) {
    badRow = { cause }; // thrown once the rows before it are written
  }
  writer.flush();
  await writer.writing;
  const { written, failure } = writer;
  if (failure) {
    throw incomplete(written, "and perhaps later ones; put the rest again", failure.cause);
  }
  if (badRow) throw incomplete(written, "but the next is at fault", badRow.cause);
  return written;
}
