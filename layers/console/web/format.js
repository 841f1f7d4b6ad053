// Figures for people. One that is not known (null) is a dash, never a zero.

export const UNKNOWN = "–";

function scaled(value, units) {
  if (value == null) return UNKNOWN;
  let number = Number(value);
  let unit = 0;
  for (; number >= 999.5 && unit + 1 < units.length; unit++) number /= 1000;
  const decimals = number < (unit > 0 ? 99.95 : 9.95) && !Number.isInteger(number) ? 1 : 0;
  return number.toFixed(decimals) + units[unit];
}

export const rate = (value) => scaled(value, ["", "k", "M"]);
export const bytes = (value) => scaled(value, [" B", " kB", " MB", " GB", " TB", " PB"]);
export const micros = (value) => scaled(value, [" µs", " ms", " s"]);
export const count = (value) => (value == null ? UNKNOWN : Number(value).toLocaleString("en"));
export const counted = (value, noun) => `${count(value)} ${noun}${value === 1 ? "" : "s"}`;

export function percent(share) {
  return share == null ? UNKNOWN : `${(100 * share).toFixed(share > 0 && share < 0.1 ? 1 : 0)}%`;
}

export function duration(ms) {
  const seconds = ms / 1000;
  if (seconds < 60) return `${seconds.toFixed(seconds < 10 ? 1 : 0)} s`;
  if (seconds < 3600) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172800 ? `${(seconds / 3600).toFixed(1)} h` : `${Math.floor(seconds / 86400)} d`;
}

export const clock = (ms) => new Date(ms).toLocaleTimeString("en-GB");
export const sentence = (text) => text.charAt(0).toUpperCase() + text.slice(1);
