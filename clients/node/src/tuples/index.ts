// Keys that sort as their tuples do, in FoundationDB's published encoding (design/tuple.md).
//
//   00          null; within a nested tuple 00 ff
//   01, 02      bytes, text: the content with 00 ff for each 00, and then 00
//   05          a nested tuple: its elements, and then 00
//   0c to 1c    an integer of |code - 14| bytes, big endian; a negative one has its bits flipped
//   0b, 1d      a longer one, behind a byte with its length, which a negative one flips too
//   20, 21      float, double: big endian with the sign flipped, or all bits if it is negative
//   26, 27      false, true
//   30          the 16 bytes of a UUID
import { isUtf8 } from "node:buffer";

import { Invalid } from "../errors";
import { BEHIND_ALL_TUPLES, isBytes, kindOf, toBytes } from "../values";

const Code = {
  NULL: 0x00, BYTES: 0x01, TEXT: 0x02, NESTED: 0x05, LONG_NEGATIVE: 0x0b, ZERO: 0x14,
  LONG_POSITIVE: 0x1d, FLOAT: 0x20, DOUBLE: 0x21, FALSE: 0x26, TRUE: 0x27, UUID: 0x30,
} as const;
const END = 0x00;
const ESCAPE = 0xff;
const SIGN = 0x80;
const SHORT_BYTES_MAX = 8;
const LONG_BYTES_MAX = 255;

function checkNumber(value: number): number {
  if (typeof value !== "number") throw new TypeError(`expected a number, not ${kindOf(value)}`);
  return value;
}

/** A floating-point number of 32 bits. */
export class Float {
  declare private readonly float: never; // or TypeScript would take it for a Double
  readonly value: number;

  constructor(value: number) {
    this.value = Math.fround(checkNumber(value));
  }
}

/** A floating-point number of 64 bits. It sorts behind all integers, so it has its own type. */
export class Double {
  declare private readonly double: never;
  readonly value: number;

  constructor(value: number) {
    this.value = checkNumber(value);
  }
}

export class Uuid {
  /** In lower case, as `crypto.randomUUID()` returns it. */
  readonly value: string;

  constructor(text: string) {
    if (!/^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/i.test(text)) {
      throw new Invalid("a UUID is text with groups of 8, 4, 4, 4 and 12 hexadecimal digits");
    }
    this.value = text.toLowerCase();
  }
}

/** A `number` is an integer. `unpack` returns integers as bigints, and bytes as Buffers. */
export type Element =
  | null | Uint8Array | string | Tuple | bigint | number | Float | Double | boolean | Uuid;
export type Tuple = readonly Element[];

/** The key of a tuple. */
export function pack(tuple: Tuple): Buffer {
  if (!Array.isArray(tuple)) throw new TypeError(`a tuple is an array, not ${kindOf(tuple)}`);
  return Buffer.from([...tuple].flatMap(encode));
}

/** The tuple of a key. Throws Invalid if it is none. */
export function unpack(key: Uint8Array): Element[] {
  if (!isBytes(key)) throw new TypeError(`expected the bytes of a key, not ${kindOf(key)}`);
  return new Reader(Buffer.from(key)).tuple();
}

/**
 * The span of this tuple and all that begin with its elements, to scan, watch or delete. Deleting
 * that of the empty tuple needs the option `everything`.
 */
export function prefix(tuple: Tuple): { start: Buffer; end: Buffer } {
  const key = pack(tuple);
  const end = Buffer.from([...key, ESCAPE]);
  if (key.length === 0) BEHIND_ALL_TUPLES.add(end);
  return { start: key, end };
}

function flipped(bytes: Buffer): Buffer {
  return Buffer.from(bytes.map((byte) => ~byte));
}

function signFlipped(bytes: Buffer): Buffer {
  return Buffer.from([bytes[0] ^ SIGN, ...bytes.subarray(1)]);
}

function escaped(bytes: Uint8Array): number[] {
  return [...bytes].flatMap((byte) => (byte === END ? [END, ESCAPE] : [byte])).concat(END);
}

function encodeInteger(integer: bigint): number[] {
  if (integer === 0n) return [Code.ZERO];
  const digits = (integer < 0n ? -integer : integer).toString(16);
  const bytes = Buffer.from(digits.length % 2 ? `0${digits}` : digits, "hex");
  const { length } = bytes;
  if (length > LONG_BYTES_MAX) throw new Invalid("an integer of a tuple has at most 255 bytes");
  if (length <= SHORT_BYTES_MAX) {
    return integer < 0n ? [Code.ZERO - length, ...flipped(bytes)] : [Code.ZERO + length, ...bytes];
  }
  const long = Buffer.from([length, ...bytes]);
  return integer < 0n ? [Code.LONG_NEGATIVE, ...flipped(long)] : [Code.LONG_POSITIVE, ...long];
}

function encodeReal(real: Float | Double): number[] {
  const isFloat = real instanceof Float;
  const bytes = Buffer.alloc(isFloat ? 4 : 8);
  if (isFloat) bytes.writeFloatBE(real.value);
  else bytes.writeDoubleBE(real.value);
  const ordered = bytes[0] & SIGN ? flipped(bytes) : signFlipped(bytes);
  return [isFloat ? Code.FLOAT : Code.DOUBLE, ...ordered];
}

function encodeNested(element: Element): number[] {
  return element === null ? [Code.NULL, ESCAPE] : encode(element);
}

function encode(element: Element): number[] {
  if (element === null) return [Code.NULL];
  if (isBytes(element)) return [Code.BYTES, ...escaped(element)];
  if (typeof element === "string") return [Code.TEXT, ...escaped(toBytes(element))];
  if (Array.isArray(element)) return [Code.NESTED, ...[...element].flatMap(encodeNested), END];
  if (typeof element === "bigint") return encodeInteger(element);
  if (typeof element === "number") {
    if (Number.isSafeInteger(element)) return encodeInteger(BigInt(element));
    throw new TypeError(`${element} is no whole number below 2^53; give a bigint, or a Double`);
  }
  if (element instanceof Float || element instanceof Double) return encodeReal(element);
  if (typeof element === "boolean") return [element ? Code.TRUE : Code.FALSE];
  if (element instanceof Uuid) {
    return [Code.UUID, ...Buffer.from(element.value.replaceAll("-", ""), "hex")];
  }
  throw new TypeError("a tuple takes null, bytes, strings, arrays, integers, booleans, Float, "
    + `Double and Uuid, not ${kindOf(element)}`);
}

class Reader {
  private at = 0;

  constructor(private readonly key: Buffer) {}

  tuple(): Element[] {
    const elements = [];
    while (this.at < this.key.length) elements.push(this.element());
    return elements;
  }

  private element(): Element {
    const [code] = this.take(1);
    if (code >= Code.LONG_NEGATIVE && code <= Code.LONG_POSITIVE) return this.integer(code);
    switch (code) {
      case Code.NULL: return null;
      case Code.BYTES: return this.bytes();
      case Code.TEXT: return this.text();
      case Code.NESTED: return this.upToEnd(null, () => this.element());
      case Code.FLOAT: return new Float(this.real(4).readFloatBE());
      case Code.DOUBLE: return new Double(this.real(8).readDoubleBE());
      case Code.FALSE: return false;
      case Code.TRUE: return true;
      case Code.UUID:
        return new Uuid([4, 2, 2, 2, 6].map((count) => this.take(count).toString("hex")).join("-"));
      default: throw this.error(`the type 0x${code.toString(16)} is unknown`);
    }
  }

  /** `zero` is the part that 00 ff stands for, and `next` reads any other. */
  private upToEnd<T>(zero: T, next: () => T): T[] {
    const parts = [];
    for (;;) {
      if (!this.skip(END)) parts.push(next());
      else if (this.skip(ESCAPE)) parts.push(zero);
      else return parts;
    }
  }

  private bytes(): Buffer {
    return Buffer.from(this.upToEnd(0, () => this.take(1)[0]));
  }

  private text(): string {
    const bytes = this.bytes();
    if (!isUtf8(bytes)) throw this.error("a text is not UTF-8");
    return bytes.toString();
  }

  private integer(code: number): bigint {
    const isNegative = code < Code.ZERO;
    const take = (count: number): Buffer => (
      isNegative ? flipped(this.take(count)) : this.take(count));
    const length = Math.abs(code - Code.ZERO);
    const bytes = take(length > SHORT_BYTES_MAX ? take(1)[0] : length);
    const magnitude = BigInt(`0x0${bytes.toString("hex")}`);
    return isNegative ? -magnitude : magnitude;
  }

  private real(count: number): Buffer {
    const bytes = this.take(count);
    return bytes[0] & SIGN ? signFlipped(bytes) : flipped(bytes);
  }

  private skip(byte: number): boolean {
    if (this.key[this.at] !== byte) return false;
    this.at++;
    return true;
  }

  private take(count: number): Buffer {
    if (this.at + count > this.key.length) throw this.error("it ends within an element");
    this.at += count;
    return this.key.subarray(this.at - count, this.at);
  }

  private error(why: string): Invalid {
    return new Invalid(`the key is no packed tuple: after ${this.at} bytes, ${why}`);
  }
}
