// What JSON.stringify makes of results: a bigint is decimal text, and bytes are text if they are
// UTF-8, or else { base64 }.
import { isUtf8 } from "node:buffer";

function toJson(value: unknown): unknown {
  if (typeof value === "bigint") return value.toString();
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Uint8Array) {
    const bytes = Buffer.from(value.buffer, value.byteOffset, value.length);
    return isUtf8(bytes) ? bytes.toString() : { base64: bytes.toString("base64") };
  }
  if (Array.isArray(value)) return value.map(toJson);
  return "toJSON" in value ? value : fieldsToJson(value);
}

export function fieldsToJson(fields: object): Record<string, unknown> {
  return Object.fromEntries(Object.entries(fields).map(([name, value]) => [name, toJson(value)]));
}

const TO_JSON: PropertyDescriptor = {
  value(this: object) { return fieldsToJson(this); }, writable: true, configurable: true,
};

/** The method is not enumerable, so the result still equals a plain object. */
export function withJson<T extends object>(result: T): T {
  return Object.defineProperty(result, "toJSON", TO_JSON);
}
