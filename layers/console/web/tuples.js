// Keys made of tuples, in FoundationDB's tuple encoding, as Flotilla's clients write them.

import { readable } from "./text.js";

// The first byte of each element. An integer of up to 8 bytes has ZERO plus or minus their number.
const NULL = 0x00, BYTES = 0x01, TEXT = 0x02, NESTED = 0x05;
const LONG_NEGATIVE = 0x0b, ZERO = 0x14, LONG_POSITIVE = 0x1d;
const FLOAT = 0x20, DOUBLE = 0x21, FALSE = 0x26, TRUE = 0x27, UUID = 0x30;
const DEPTH_MAX = 100;
const TYPED_STRING = /^(b?)("(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*')/s;
const TYPED_REAL = /^(-?inf|nan|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?)(f?)$/;
/** What a letter behind a backslash stands for. @type {Record<string, string>} */
const LETTERS = { '"': '"', "'": "'", "\\": "\\", "/": "/", n: "\n", r: "\r", t: "\t" };
// A text without its end, and perhaps without that of its last character.
const CUT_TEXT = /^\\x02[^\\]+(?:\\x[c-f][\da-f](?:\\x[89ab][\da-f]){0,2})?$/;

class NotATuple extends Error {}

/** @param {number} byte */
const isPlain = (byte) => byte >= 0x20 && byte <= 0x7e;
/** @param {number[]} bytes */
const hex = (bytes) => bytes.map((byte) => byte.toString(16).padStart(2, "0")).join("");
/** @param {number[]} bytes */
const inverted = (bytes) => bytes.map((byte) => byte ^ 0xff);
/** @param {number[]} bytes */
const unsigned = (bytes) => BigInt(`0x0${hex(bytes)}`);

/** @param {number[]} bytes as the API writes a key */
const escaped = (bytes) => bytes.map((byte) =>
  (byte < 0x20 || byte > 0x7e || byte === 0x22 || byte === 0x5c
    ? `\\x${hex([byte])}` : String.fromCharCode(byte))).join("");

/** @param {string} text in which \xHH stands for a byte */
const bytesOf = (text) => text.split(/\\x([\da-f]{2})/i).flatMap((part, i) =>
  (i % 2 ? [parseInt(part, 16)] : [...new TextEncoder().encode(part)]));

class Reader {
  /** @param {number[]} bytes */
  constructor(bytes) {
    this.bytes = bytes;
    this.at = 0;
  }

  /** @param {number} count */
  take(count) {
    if (this.at + count > this.bytes.length) throw new NotATuple();
    this.at += count;
    return this.bytes.slice(this.at - count, this.at);
  }

  /** @param {number[]} expected */
  skip(...expected) {
    const found = expected.every((byte, i) => this.bytes[this.at + i] === byte);
    if (found) this.at += expected.length;
    return found;
  }

  string() {
    const bytes = [];
    for (;;) {
      if (this.skip(0, 0xff)) bytes.push(0);
      else if (this.skip(0)) return escaped(bytes);
      else bytes.push(...this.take(1));
    }
  }

  /** @param {number} depth @returns {string} */
  nested(depth) {
    if (depth > DEPTH_MAX) throw new NotATuple();
    const elements = [];
    for (;;) {
      if (this.skip(0, 0xff)) elements.push("null");
      else if (this.skip(0)) return `(${elements.join(", ")})`;
      else elements.push(this.element(depth));
    }
  }

  /** @param {number} code */
  integer(code) {
    if (code >= ZERO) {
      return unsigned(this.take(code === LONG_POSITIVE ? this.take(1)[0] : code - ZERO));
    }
    const size = code === LONG_NEGATIVE ? this.take(1)[0] ^ 0xff : ZERO - code;
    return -unsigned(inverted(this.take(size)));
  }

  /** @param {4 | 8} size */
  float(size) {
    const [first, ...rest] = this.take(size);
    const ieee = first & 0x80 ? [first ^ 0x80, ...rest] : inverted([first, ...rest]);
    const view = new DataView(new Uint8Array(ieee).buffer);
    const number = size === 4 ? view.getFloat32(0) : view.getFloat64(0);
    const text = Object.is(number, -0) ? "-0.0" : String(number).replace(/^-?\d+$/, "$&.0");
    return text.replace("Infinity", "inf").replace("NaN", "nan") + (size === 4 ? "f" : "");
  }

  /** @param {number} depth @returns {string} */
  element(depth) {
    const [code] = this.take(1);
    if (code === NULL) return "null";
    if (code === BYTES) return `b"${this.string()}"`;
    if (code === TEXT) return `"${readable(this.string())}"`;
    if (code === NESTED) return this.nested(depth + 1);
    if (code >= LONG_NEGATIVE && code <= LONG_POSITIVE) return String(this.integer(code));
    if (code === FLOAT || code === DOUBLE) return this.float(code === FLOAT ? 4 : 8);
    if (code === FALSE || code === TRUE) return String(code === TRUE);
    if (code !== UUID) throw new NotATuple();
    return hex(this.take(16)).replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  }
}

/** The whole elements that the bytes begin with, and the rest. @param {number[]} bytes */
function wholeElements(bytes) {
  const reader = new Reader(bytes);
  const elements = [];
  let end = 0;
  try {
    for (; end < bytes.length; end = reader.at) elements.push(reader.element(0));
  } catch (error) {
    if (!(error instanceof NotATuple)) throw error;
  }
  return { elements, rest: bytes.slice(end) };
}

/**
 * Such as ("order", 17). Null if the key is no tuple. A few tuples are printable, such as "&" for
 * (false), and those are taken for text.
 * @param {string} key as the API writes it
 */
export function tupleText(key) {
  const bytes = bytesOf(key);
  const { elements, rest } = wholeElements(bytes);
  return rest.length > 0 || bytes.every(isPlain) ? null : `(${elements.join(", ")})`;
}

/** The string that the bytes begin and do not end, or null. @param {number[]} bytes */
function cutString(bytes) {
  if (bytes[0] !== BYTES && bytes[0] !== TEXT) return null;
  return `${wholeElements([...bytes, 0]).elements[0]}...`;
}

/**
 * A label of the heat map or a bound of a range, as `flotilla top` shows it (base/tuple.h). It may
 * be cut short, as in ("issuer", "MUN"...), or end a span, as in ("tenant", 7) + b"\xff". A key
 * that is unlikely to be a tuple is shown as text.
 * @param {string} key as the API writes it
 */
export function keyLabel(key) {
  const bytes = bytesOf(key);
  let { elements, rest } = wholeElements(bytes);
  if (rest.length > 0 && bytes.at(-1) === 0xff) {
    const before = wholeElements(bytes.slice(0, -1));
    if (before.rest.length === 0) [elements, rest] = [before.elements, [0xff]];
  }
  const isText = bytes.slice(0, bytes.length - rest.length).every(isPlain);
  const isWhole = rest.length === 0 || (rest.length === 1 && rest[0] === 0xff);
  const isLikely = elements.length === 0 ? CUT_TEXT.test(readable(key))
    : bytes[0] !== NULL && !isText && (isWhole || bytes[0] === TEXT || elements.length > 1);
  if (!isLikely) return readable(key);
  const cut = cutString(rest);
  if (cut) return `(${[...elements, cut].join(", ")})`;
  return `(${elements.join(", ")})${rest.length > 0 ? ` + b"${escaped(rest)}"` : ""}`;
}

/** @param {bigint} number */
function packInteger(number) {
  const digits = [];
  for (let rest = number < 0 ? -number : number; rest > 0; rest >>= 8n) {
    digits.unshift(Number(rest & 0xffn));
  }
  const size = digits.length;
  if (number >= 0) return [...(size <= 8 ? [ZERO + size] : [LONG_POSITIVE, size]), ...digits];
  return [...(size <= 8 ? [ZERO - size] : [LONG_NEGATIVE, size ^ 0xff]), ...inverted(digits)];
}

/** @param {number} number @param {4 | 8} size */
function packFloat(number, size) {
  const view = new DataView(new ArrayBuffer(size));
  if (size === 4) view.setFloat32(0, number);
  else view.setFloat64(0, number);
  const [first, ...rest] = new Uint8Array(view.buffer);
  return [size === 4 ? FLOAT : DOUBLE,
    ...(first & 0x80 ? inverted([first, ...rest]) : [first ^ 0x80, ...rest])];
}

/** An element without quotes or brackets. @param {string} word @param {number} depth */
function packWord(word, depth) {
  if (/^(?:null|None)$/.test(word)) return depth > 0 ? [NULL, 0xff] : [NULL];
  if (/^[Tt]rue$/.test(word)) return [TRUE];
  if (/^[Ff]alse$/.test(word)) return [FALSE];
  if (/^-?(?:0|[1-9]\d{0,599})$/.test(word)) return packInteger(BigInt(word));
  if (/^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i.test(word)) {
    return [UUID, ...bytesOf(word.replace(/-?(..)/g, "\\x$1"))];
  }
  const [, real, single] = word.match(TYPED_REAL) ?? [];
  if (!real || /^-?\d+$/.test(word)) throw new NotATuple();
  return packFloat(Number(real.replace("inf", "Infinity")), single ? 4 : 8);
}

/** The bytes of a typed string. @param {string} quoted with its quotes */
const unquoted = (quoted) => bytesOf(quoted.slice(1, -1).replace(/\\(x[\da-fA-F]{2}|.)/gs,
  (all, escape) => {
    if (escape.length > 1) return all;
    if (!(escape in LETTERS)) throw new NotATuple();
    return escaped([LETTERS[escape].charCodeAt(0)]);
  }));

// Reads what `keyLabel` and the command line print (program/tuple_parse.h), and Python's forms.
class Parser {
  /** @param {string} text */
  constructor(text) {
    this.rest = text;
    this.isCut = false; // Three dots have left a string open, so nothing may follow it.
  }

  /** @param {RegExp} pattern which begins with ^ */
  take(pattern) {
    const match = this.rest.match(pattern);
    if (match) this.rest = this.rest.slice(match[0].length).trimStart();
    return match;
  }

  /** Up to the end of an open bracket. @param {string} opening @param {number} depth */
  elements(opening, depth) {
    const closing = opening === "(" ? /^\)/ : /^]/;
    const packed = [];
    if (depth > DEPTH_MAX) throw new NotATuple();
    for (let mayFollow = true; !this.take(closing); mayFollow = Boolean(this.take(/^,/))) {
      if (!mayFollow || this.isCut) throw new NotATuple();
      packed.push(this.element(depth));
    }
    return packed.flat();
  }

  /** @param {number} depth @returns {number[]} */
  element(depth) {
    const opening = this.take(/^[([]/);
    if (opening) return [NESTED, ...this.elements(opening[0], depth + 1), 0];
    const string = this.take(TYPED_STRING);
    if (!string) return packWord(this.take(/^[^\s,)\]]+/)?.[0] ?? "", depth);
    this.isCut = depth === 0 && Boolean(this.take(/^\.\.\./));
    const body = unquoted(string[2]).flatMap((byte) => (byte === 0 ? [0, 0xff] : [byte]));
    return [string[1] ? BYTES : TEXT, ...body, ...(this.isCut ? [] : [0])];
  }

  key() {
    const opening = this.take(/^[([]/);
    if (!opening) throw new NotATuple();
    const bytes = this.elements(opening[0], 0);
    const tail = !this.isCut && this.take(/^\+\s*(?=b["'])/) && this.take(TYPED_STRING);
    if (this.rest || bytes.length === 0) throw new NotATuple();
    return tail ? [...bytes, ...unquoted(tail[2])] : bytes;
  }
}

/**
 * The key of a typed tuple, as the API takes it. Null if it is no tuple. Spaces may surround it,
 * and so may the quotes that it had in a shell.
 * @param {string} typed
 */
export function tupleKey(typed) {
  try {
    return escaped(new Parser(typed.trim().replace(/^(['"`])(.*)\1$/s, "$2").trim()).key());
  } catch (error) {
    if (error instanceof NotATuple) return null;
    throw error;
  }
}

/**
 * Such a text is never taken for a plain key, since that would find unrelated keys and ranges.
 * @param {string} typed
 */
export const isMeantAsTuple = (typed) => /^\s*['"`]?\s*(?:\(|\[\s*b?["'])/.test(typed);

export const TUPLE_ADVICE = 'Write it like `("tenant", 7)`. For a plain key that begins with a ' +
  "bracket, write `\\x28` for ( and `\\x5b` for [.";

/**
 * What a search field reads as exactly this key.
 * @param {string} key as the API writes it
 */
export function typedKey(key) {
  const label = keyLabel(key);
  if (isMeantAsTuple(label) && tupleKey(label) === key) return label;
  return readable(key).replace(/^[\s'`([#]|^r(?=ange )|\s$/gi,
    (character) => [...new TextEncoder().encode(character)].map((b) => `\\x${hex([b])}`).join(""));
}
