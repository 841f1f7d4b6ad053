// The bulk put. It gathers a bounded piece of the rows, sorts it, and writes it in batches.
//
// A batch ends at the bound of its range, if that is known, so it needs no locks. No key is in two
// batches of a piece, and a piece is written before the next begins, so the last value wins.
import { Incomplete, Invalid, Unknown } from "./errors";
import { toBytes, type Data } from "./values";
import type { OperationStep } from "./writes";

const PIECE_ROWS = 100_000;
const PIECE_BYTES = 64 << 20;
const BATCH_ROWS = 1000;
const BATCH_BYTES = 1 << 20;
const WRITES_AT_ONCE = 8;
const KEY_BYTES_MAX = 4096;
const VALUE_BYTES_MAX = 1 << 20;

export type Pair = readonly [key: Data, value: Data];
export type Pairs = Iterable<Pair> | AsyncIterable<Pair>;
type Write = (steps: OperationStep[]) => Promise<unknown>;
type Bounds = (least: Buffer, greatest: Buffer) => Promise<Buffer[]>;

class Piece {
  /** These two count superseded rows too. */
  rows = 0;
  private bytes = 0;
  /** By the key in Latin-1, which sorts as its bytes do. */
  private readonly values = new Map<string, Buffer>();

  get isFull(): boolean {
    return this.rows === PIECE_ROWS || this.bytes >= PIECE_BYTES;
  }

  add(row: Pair): void {
    if (!Array.isArray(row) || (row as unknown[]).length !== 2) {
      throw new TypeError("expected a pair of a key and a value");
    }
    const [key, value] = [toBytes(row[0]), toBytes(row[1])];
    if (key.length < 1 || key.length > KEY_BYTES_MAX) {
      throw new Invalid(`a key has 1 to ${KEY_BYTES_MAX} bytes, not ${key.length}`);
    }
    if (value.length > VALUE_BYTES_MAX) {
      throw new Invalid(`a value has at most ${VALUE_BYTES_MAX} bytes, not ${value.length}`);
    }
    this.values.set(key.toString("latin1"), value);
    this.rows++;
    this.bytes += key.length + value.length;
  }

  async batches(boundsOf: Bounds): Promise<OperationStep[][]> {
    const rows = [...this.values].sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, put]) => ({ key: Buffer.from(key, "latin1"), put }));
    if (rows.length === 0) return [];
    const bounds = await boundsOf(rows[0].key, rows[rows.length - 1].key);
    const batches: OperationStep[][] = [];
    let bytes = 0;
    let rank = 0;
    for (const { key, put } of rows) {
      const former = rank;
      while (rank < bounds.length && bounds[rank].compare(key) <= 0) rank++;
      if (batches.length === 0 || batches.at(-1)?.length === BATCH_ROWS || bytes >= BATCH_BYTES ||
          rank > former) {
        batches.push([]);
        bytes = 0;
      }
      batches[batches.length - 1].push({ operation: { key, put } });
      bytes += key.length + put.length;
    }
    return batches;
  }
}

/** After a row that is at fault, it yields the rows before that, and then throws. */
async function* piecesOf(rows: Pairs): AsyncGenerator<Piece> {
  let piece = new Piece();
  try {
    for await (const row of rows) {
      piece.add(row);
      if (!piece.isFull) continue;
      yield piece;
      piece = new Piece();
    }
  } catch (error) {
    yield piece;
    throw error;
  }
  yield piece;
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

export async function putBulk(write: Write, bounds: Bounds, rows: Pairs): Promise<number> {
  if (!(Symbol.iterator in Object(rows) || Symbol.asyncIterator in Object(rows))) {
    throw new TypeError("expected an iterable of [key, value], such as Object.entries(values)");
  }
  let written = 0;
  let state = "but the next is at fault";
  try {
    for await (const piece of piecesOf(rows)) {
      await writeAll(write, await piece.batches(bounds)).catch((error: unknown) => {
        state = "and perhaps later ones; put the rest again";
        throw error;
      });
      written += piece.rows;
    }
  } catch (cause) {
    const text = `the first ${written} rows are written, ${state}: ${String(cause)}`;
    throw Object.assign(new Incomplete(text, written), { cause });
  }
  return written;
}
