// The JSON API (docs/console/api.md).

const TIMEOUT_MS = 5000;

async function reasonOf(response) {
  const text = await response.text();
  const isJson = response.headers.get("Content-Type")?.startsWith("application/json");
  return (isJson ? JSON.parse(text).error : text.trim()) || `HTTP ${response.status}`;
}

// Parameters without a value are left out. Throws an error whose message is for people. It is
// `final` if asking again would not help, and also `denied` if a permission is missing.
export async function get(view, parameters = {}) {
  const query = Object.entries(parameters)
    .filter(([, value]) => value != null && value !== "")
    .map(([name, value]) => `${name}=${encodeURIComponent(value)}`);
  // Not relative to the page: its address may hold a password, which fetch refuses.
  const url = `${location.origin}${location.pathname}api/v1/${view}?${query.join("&")}`;
  let response;
  try {
    response = await fetch(url, { cache: "no-store", signal: AbortSignal.timeout(TIMEOUT_MS) });
  } catch {
    throw new Error(`${location.host} does not answer; start it, or open another member's console`);
  }
  if (!response.ok) {
    throw Object.assign(new Error(await reasonOf(response)),
      { denied: response.status === 403, final: response.status < 500 });
  }
  return response.json();
}
