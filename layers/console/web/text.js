// The API's keys and names for people. The API escapes every byte beyond ASCII as \xHH.

const TAIL = String.raw`\\x[89ab][\da-f]`;
const CHARACTER = new RegExp(
  String.raw`\\x(?:[cd][\da-f]${TAIL}|e[\da-f](?:${TAIL}){2}|f[0-4](?:${TAIL}){3})`, "g");
// Controls, separators, and marks that hide or reorder text. Persian, Indic scripts and emoji need
// the two joiners.
const HIDDEN = /(?!\p{Join_Control})[\p{C}\p{Zl}\p{Zp}]/u;
// What the keys of the cluster's own rows begin with.
const RESERVED = /^(?:\\xff){4096}/;

/** @param {string} escapes the bytes of one character */
function decode(escapes) {
  try {
    const character = decodeURIComponent(escapes.replaceAll("\\x", "%"));
    return HIDDEN.test(character) ? escapes : character;
  } catch {
    return escapes; // An overlong form or a surrogate is not UTF-8.
  }
}

/**
 * Printable UTF-8 becomes text, and all else stays escaped. The result still names the same key
 * when it is pasted into a search, unless it is a reserved one.
 * @param {string} escaped
 */
export const readable = (escaped) =>
  escaped.replace(RESERVED, "(reserved) ").replace(CHARACTER, decode);
