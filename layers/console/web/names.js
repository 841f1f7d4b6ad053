// What people read for a node: its name, or its id if it has none. The overview brings the names.

import { readable } from "./text.js";

/** @type {Map<string, string>} */
let names = new Map();
/** By the greatest length, and then by id. @type {Map<number, Map<string, string>>} */
let shortNames = new Map();

const NARROW_LENGTH_MAX = 10;

/**
 * @param {{node_names?: {id: number, name: string}[]}} overview
 */
export function learnNames({ node_names: list = [] }) {
  names = new Map(list.map(({ id, name }) => [String(id), readable(name)]));
  shortNames = new Map();
}

/**
 * For a cell whose column says that it is a node: "db3" or "3".
 * @param {number | string} id
 */
export const nodeWord = (id) => names.get(String(id)) ?? String(id);

/**
 * For a word that stands alone: "db3" or "node 3".
 * @param {number | string} id
 */
export const nodeLabel = (id) => names.get(String(id)) ?? `node ${id}`;

/**
 * For a tooltip: "Node db3, id 3" or "Node 3".
 * @param {number | string} id
 */
export const nodeTitle = (id) =>
  `Node ${nodeWord(id)}${names.has(String(id)) ? `, id ${id}` : ""}`;

/**
 * The part of a name that ends with the word in which it differs from the most similar name.
 * @param {string} name @param {string[]} neighbours in sorted order @param {number} most
 */
function telling(name, neighbours, most) {
  const letters = [...name];
  if (letters.length <= most) return name;
  const differs = Math.max(0, ...neighbours.map((other) => [...other]).map((other) =>
    [...letters, ""].findIndex((letter, i) => letter !== other[i])));
  const wordEnd = letters.findIndex((letter, i) => i > differs && /[ ._:/-]/.test(letter));
  const end = Math.min(wordEnd < 0 ? letters.length : wordEnd, differs + most - 2);
  if (end < most) return `${letters.slice(0, most - 1).join("")}…`;
  if (end >= letters.length - 1) return `…${letters.slice(1 - most).join("")}`;
  return `…${letters.slice(end - most + 2, end).join("")}…`;
}

/** Leaves out the names that would look alike. @param {number} most */
function shorten(most) {
  const sorted = [...names].sort(([, a], [, b]) => (a < b ? -1 : 1));
  const shorts = sorted.map(([, name], i) =>
    telling(name, [sorted[i - 1], sorted[i + 1]].filter(Boolean).map(([, other]) => other), most));
  return new Map(sorted.flatMap(([id], i) =>
    (shorts.indexOf(shorts[i]) === shorts.lastIndexOf(shorts[i]) ? [[id, shorts[i]]] : [])));
}

/**
 * As `nodeLabel`, where there is little room: "…east-db3". No two nodes get the same text.
 * @param {number | string} id @param {number} most characters
 */
export function nodeShort(id, most = NARROW_LENGTH_MAX) {
  if (!shortNames.has(most)) shortNames.set(most, shorten(most));
  return shortNames.get(most)?.get(String(id)) ?? `node ${id}`;
}
