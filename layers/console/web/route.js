// What is shown is all in the address, as #/VIEW?NAME=VALUE: it can be bookmarked and sent, and
// the browser's back button undoes a zoom or a sort.

export function current() {
  const [, path, query] = location.hash.match(/^#?\/?([^?]*)\??(.*)$/s);
  return { path, parameters: Object.fromEntries(new URLSearchParams(query)) };
}

export function linkTo(path, parameters = {}) {
  const given = Object.entries(parameters).filter(([, value]) => value != null && value !== "");
  return `#/${path}${given.length > 0 ? "?" : ""}${new URLSearchParams(given)}`;
}

// A bare number would also find the range that holds it as a key.
export const linkToRange = (id) => linkTo("ranges", { search: `#${id}` });

// This view with other parameters; null removes one.
export function linkWith(changes) {
  const { path, parameters } = current();
  return linkTo(path, { ...parameters, ...changes });
}
