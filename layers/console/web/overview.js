// Health with its reasons, the cluster in figures, and its load over time.

import { get } from "./api.js";
import { unavailableData } from "./availability.js";
import { legend, lineChart, RATES } from "./chart.js";
import { h } from "./dom.js";
import * as format from "./format.js";
import { nodeWord } from "./names.js";
import { linkTo } from "./route.js";
import { readable } from "./text.js";
import { badge, card, icon, periods, prose, table } from "./widgets.js";

const ICONS = {
  good: "M5 12.5l4.5 4.5L19 7.5",
  plain: "M9 6v12M15 6v12",
  bad: "M12 6v7.5M12 17.5v.5",
  warn: "M6 11h12v9H6zM9 11V7a3 3 0 0 1 5.8-1",
};
const SLOW_US = 1e6;
const LATENCIES = [
  { field: "write_p99_us", label: "p99", colour: "var(--series-3)" },
  { field: "write_p50_us", label: "p50", colour: "var(--series-4)" },
];
const CLIENT_LATENCIES = LATENCIES.map((line) => ({ ...line, field: `client_${line.field}` }));

const verdict = (tone, title, ...content) =>
  h("section.verdict", { class: tone }, h("span.sign", icon(ICONS[tone])),
    h("div", h("h2", title), content));

function finding({ node, what, advice, since_ms_ago: sinceMs, since_at_least: atLeast }) {
  return h("li",
    h("strong", node ? `Node ${nodeWord(node)} ${what}` : format.sentence(what)),
    sinceMs > 0 && h("span.faint", ` for ${atLeast ? "at least " : ""}${format.duration(sinceMs)}`),
    h("p", prose(format.sentence(advice))));
}

// `frozenAtMs`: the page is no longer updated, and shows this moment.
function health({ healthy, findings, problems, notes = [] }, frozenAtMs) {
  const title = (state) => (frozenAtMs ? `The cluster was ${state} at ${format.clock(frozenAtMs)}`
    : `The cluster is ${state}`);
  if (healthy) {
    return verdict(frozenAtMs ? "plain" : "good", title("healthy"),
      !frozenAtMs &&
        h("p", "Every node is up and serves. Every range has a leader and all its replicas."),
      notes.length > 0 && h("ul.findings", notes.map(finding)));
  }
  return verdict("bad", title("not healthy"), h("ul.findings", findings.map(finding),
    problems.map(({ range, text }) =>
      h("li", h("p", range ? `Range ${range}: ` : "", prose(text)))),
    notes.map(finding)));
}

const survives = ({ survival }) => survival && card("What the cluster survives", null,
  h("ul.survival", h("li", h("strong", format.sentence(survival.summary))),
    survival.risks.map((risk) => h("li", badge("warn", "At risk"), " ", format.sentence(risk)))));

const LASTING_WAIT_MS = 1000;

// A client that keeps others waiting is no fault of the cluster, but it is why calls are slow.
function inTheWay(contention) {
  const lasting = (contention?.blockers ?? [])
    .filter((blocker) => blocker.end_command && blocker.longest_wait_ms >= LASTING_WAIT_MS);
  if (lasting.length === 0) return null;
  const [{ client, held_ms: heldMs, waiting }] = lasting;
  const who = [client?.name, client?.user && `user ${client.user}`, client?.address]
    .filter(Boolean).join(", ");
  return verdict("warn", "A transaction keeps others waiting",
    h("p", who ? ["Its client is ", h("strong", who), ". "] : "",
      `It has held a lock for ${format.duration(heldMs)}, with `,
      `${format.counted(waiting, "request")} behind it. `,
      h("a", { href: linkTo("contention") }, "See the blocking transaction")));
}

const insecure = () => verdict("warn", "INSECURE: plaintext is accepted",
  h("p", prose("Anyone who can reach a port has full access. Give each process a `--certs-dir`.")));

const tile = (path, label, value, note, tone) =>
  h("a.tile", { href: path }, h("span.label", label), h("strong", value),
    h("span.note", { class: tone }, note));

function rangesNote({ ranges_without_leader: unled, ranges_under_replicated: under, ...cluster }) {
  const lost = cluster.availability?.no_majority;
  if (lost > 0) return [`${format.count(lost)} without a majority`, "bad"];
  if (unled > 0) return [`${format.count(unled)} without a leader`, "bad"];
  if (under > 0) return [`${format.count(under)} under-replicated`, "warn"];
  return [`replication factor ${cluster.replication_factor}`];
}

// A client with its own router is not timed.
function writeLatency(load) {
  if (load?.client_write_p99_us == null) {
    return ["Leaders' write p99", format.micros(load?.write_p99_us),
      `p50 ${format.micros(load?.write_p50_us)}`];
  }
  return ["Clients' write p99", format.micros(load.client_write_p99_us),
    `p50 ${format.micros(load.client_write_p50_us)}`,
    load.client_write_p99_us > SLOW_US ? "warn" : undefined];
}

function tiles(cluster) {
  const { load, node_count: nodes, nodes_alive: alive } = cluster;
  const loadNote = load?.nodes_missing
    ? [`without ${format.counted(load.nodes_missing, "node")}`, "warn"] : ["per second"];
  return h("div.tiles",
    tile(linkTo("nodes"), "Nodes", `${alive} / ${nodes}`,
      ...(alive < nodes ? [`${nodes - alive} not heard`, "bad"] : ["alive"])),
    tile(linkTo("ranges"), "Ranges", format.count(cluster.range_count), ...rangesNote(cluster)),
    tile(linkTo("ranges", { sort: "size", order: "descending" }), "Data",
      format.bytes(cluster.data_bytes), "all replicas, before compression"),
    tile(linkTo("heat-map"), "Writes", format.rate(load?.writes_per_s), ...loadNote),
    tile(linkTo("heat-map", { kind: "reads" }), "Reads", format.rate(load?.reads_per_s),
      ...loadNote),
    tile(linkTo("slow-writes"), ...writeLatency(load)));
}

const charts = (load) => [
  h("div.toolbar", h("h2", "Load"), periods()),
  h("div.halves",
    card("Operations per second", legend(RATES), lineChart(load, RATES, format.rate)),
    card("Time of a client's write", legend(CLIENT_LATENCIES),
      lineChart(load, CLIENT_LATENCIES, format.micros)),
    card("Time of a write at its leader", legend(LATENCIES),
      lineChart(load, LATENCIES, format.micros))),
  load.columns.some((column) => column.nodes_missing > 0) &&
    h("p.footnote", "At times some nodes did not report. Their load is not in these lines."),
];

function memberState({ alive }) {
  if (alive === null) return badge("plain", "Unknown");
  return alive ? badge("good", "Alive") : badge("bad", "Silent");
}

const members = (cluster) => card("Members of placement", null, table("Members of placement", [
  { title: "Member", cell: (m) => `member ${m.id}` },
  { title: "Address", cell: (m) => h("code", m.address || format.UNKNOWN) },
  { title: "Role", cell: (m) => (m.leads ? "Leader" : m.voter ? "Voter" : "Not voting") },
  { title: "State", cell: memberState },
], cluster.members));

const KINDS = { backup: "Backup", "continuous-backup": "Continuous backup", feed: "Feed" };
const HOLD_TONES = { active: "good", released: "plain", expired: "bad", broken: "bad" };
const duration = (ms) => (ms === null ? format.UNKNOWN : format.duration(ms));

function holds({ holds: all, backup_age_ms: ageMs }) {
  // Each nightly backup to a new target leaves a released hold. Only the newest is of interest.
  const shown = all.filter((o) =>
    o.kind !== "backup" || o.state === "active" || o.lag_ms === ageMs);
  const note = ageMs === null
    ? "No restorable moment" : `Newest restorable moment: ${duration(ageMs)} ago`;
  return card("Backups and feeds", note, table("Backups and feeds", [
    { title: "Name", cell: (o) => h("code.wraps", readable(o.name)) },
    { title: "Kind", cell: (o) => KINDS[o.kind] },
    { title: "Behind by", cell: (o) => duration(o.lag_ms) },
    { title: "History hold", cell: (o) => badge(HOLD_TONES[o.state], format.sentence(o.state)) },
    { title: "Expires in", cell: (o) => duration(o.expires_in_ms) },
  ], shown));
}

export default {
  path: "overview",
  title: "Overview",
  icon: "M4 4h7v9H4zM13 4h7v5h-7zM13 11h7v9h-7zM4 15h7v5H4z",
  async load({ seconds }, overview) {
    const cluster = await overview;
    const [load, contention] = cluster.member_leads
      ? await Promise.all([get("load", { seconds }), get("contention", { limit: 1 })]) : [];
    return { cluster, load, contention };
  },
  render: ({ cluster, load, contention }, { frozenAtMs }) => [
    unavailableData(cluster.availability),
    h("div.verdicts", health(cluster, frozenAtMs), inTheWay(contention),
      cluster.insecure && insecure()),
    load && [tiles(cluster), survives(cluster), charts(load)],
    cluster.holds?.length > 0 && holds(cluster),
    members(cluster),
  ],
};
