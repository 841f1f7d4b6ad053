// What people read for a node: its name, or its id if it has none. The overview brings the names.

import { readable } from "./text.js";

/** @type {Map<string, string>} */
let names = new Map();

/**
 * @param {{node_names?: {id: number, name: string}[]}} overview
 */
export function learnNames({ node_names: list = [] }) {
  names = new Map(list.map(({ id, name }) => [String(id), readable(name)]));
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
