// The frame around the views: navigation, asking again and again, and saying when that fails.
//
// A view is {path, title, icon, load(parameters), render(data, context)}. `load` asks the API;
// `render` makes elements of the answer and changes nothing. A view with a `parent` in place of an
// icon has no entry of its own in the navigation. One that `loadsOnce` is not asked again until the
// reader wants it, since each load of data may leave a record in the audit log. If a part of it
// has failed, its answer has `retry`.

import account from "./account.js";
import { get } from "./api.js";
import { unavailableCount } from "./availability.js";
import changes from "./changes.js";
import contention from "./contention.js";
import data from "./data.js";
import { h, patch } from "./dom.js";
import events from "./events.js";
import * as format from "./format.js";
import heatMap from "./heat_map.js";
import key from "./key.js";
import keys from "./keys.js";
import leases from "./leases.js";
import ledger from "./ledger.js";
import { learnNames } from "./names.js";
import nodeHistory from "./node_history.js";
import nodes from "./nodes.js";
import operators from "./operators.js";
import overview from "./overview.js";
import period from "./period.js";
import ranges from "./ranges.js";
import { current, linkTo } from "./route.js";
import routers from "./routers.js";
import slowWrites from "./slow_writes.js";
import transfer from "./transfer.js";
import trialBalance from "./trial_balance.js";
import { badge, empty, icon, prose } from "./widgets.js";

const VIEWS = [overview, nodes, nodeHistory, routers, ranges, heatMap, contention, leases,
  operators, slowWrites, events, data, keys, key, ledger, account, changes, transfer, trialBalance,
  period];
const REFRESH_MS = 2000;
const ICONS = {
  pause: "M9 5v14M15 5v14",
  resume: "M7 5l12 7-12 7z",
  reload: "M20 4v5h-5M19.5 9A8 8 0 1 0 20 13",
  theme: "M20 14.5A8.5 8.5 0 0 1 9.5 4 8.5 8.5 0 1 0 20 14.5z",
};

const element = (id) => document.getElementById(id);
const viewNow = () => VIEWS.find((view) => view.path === current().path) ?? overview;

let cluster = null; // The last overview; null when the last attempt had none.
let shown = null; // {view, parameters, data, atMs}: the last that came.
let failure = null; // The error for which the last attempt brought nothing.
let settled = false; // The view has its answer, or a refusal that would only be repeated.
let paused = false;
let attempts = 0;
let timer;

function toggleTheme() {
  const root = document.documentElement;
  root.dataset.theme = getComputedStyle(root).colorScheme === "dark" ? "light" : "dark";
  localStorage.setItem("theme", root.dataset.theme);
}

function togglePause() {
  paused = !paused;
  if (paused) render();
  else refresh();
}

const tool = (path, label, onclick) =>
  h("button.tool", { "aria-label": label, title: label, onclick }, icon(path));

// A view that loads once is never paused: the cluster's health goes on being asked for.
const isPaused = () => paused && !viewNow().loadsOnce;

function healthBadge() {
  if (isPaused()) return badge("warn", "Paused");
  if (!cluster) return badge("plain", "Health unknown");
  if (unavailableCount(cluster.availability) > 0) return badge("bad", "Data unavailable");
  return cluster.healthy ? badge("good", "Healthy") : badge("bad", "Not healthy");
}

function renderFrame(view) {
  document.title = `${view.title} · Flotilla`;
  patch(element("title"), view.title);
  patch(element("nav"), VIEWS.filter((one) => !one.parent).map((one) =>
    h("a", { href: linkTo(one.path), "aria-current": one === (view.parent ?? view) && "page" },
      icon(one.icon), one.title)));
  patch(element("state"),
    h("span.faint.updated",
      shown && !isPaused() && `Updated ${format.clock(shown.atMs)}`),
    h("a.badges", { href: linkTo("overview") },
      healthBadge(), cluster?.insecure && badge("warn", "INSECURE")),
    h("div.tools",
      view.loadsOnce ? tool(ICONS.reload, "Read again", () => refresh())
        : tool(paused ? ICONS.resume : ICONS.pause, paused ? "Resume updates" : "Pause updates",
          togglePause),
      tool(ICONS.theme, "Switch between light and dark", toggleTheme)));
  if (!cluster) return;
  patch(element("about"), h("dt", "Cluster"), h("dd", cluster.cluster_id),
    h("dt", "Answered by"), h("dd", `member ${cluster.member}, version ${cluster.version}`));
}

const pauseNotice = () => h("p.notice.warn.paused",
  h("span", h("strong", "Paused"), ` since ${format.clock(shown.atMs)}. Nothing here is updated.`),
  h("button.button", { onclick: togglePause }, "Resume"));

function render() {
  const view = viewNow();
  const has = shown?.view === view;
  renderFrame(view);
  patch(element("notice"), failure && h("p.notice",
    h("strong", has ? `Stale: this is as of ${format.clock(shown.atMs)}. `
      : failure.denied ? "You may not see this. " : "No data. "),
    prose(format.sentence(failure.message))), has && isPaused() && pauseNotice());
  const frozenAtMs = has && (failure || isPaused()) ? shown.atMs : null;
  element("view").classList.toggle("stale", has && failure !== null);
  element("view").dataset.view = has ? view.path : "";
  patch(element("view"), has
    ? view.render(shown.data, { parameters: shown.parameters, redraw: render, frozenAtMs })
    : !failure && empty("Loading…"));
}

// `keep`: only the cluster's health is asked for.
async function refresh(keep = false) {
  const attempt = ++attempts;
  const view = viewNow();
  const { parameters } = current();
  clearTimeout(timer);
  settled &&= keep;
  const asked = get("overview");
  const [summary, loaded] = await Promise.allSettled([asked, keep || view.load(parameters, asked)]);
  if (attempt !== attempts) return; // The reader has gone elsewhere meanwhile.
  cluster = summary.value ?? null;
  if (cluster) learnNames(cluster);
  if (!keep) {
    failure = loaded.reason ?? null;
    if (!failure) shown = { view, parameters, data: loaded.value, atMs: Date.now() };
    else if (failure.denied) shown = null;
    settled = Boolean(failure ? failure.final : !loaded.value?.retry);
  }
  timer = setTimeout(refreshIfWatched, REFRESH_MS);
  render();
}

function refreshIfWatched() {
  const { loadsOnce } = viewNow();
  if ((!paused || loadsOnce) && !document.hidden) refresh(loadsOnce && settled);
}

document.documentElement.dataset.theme = localStorage.getItem("theme") ?? "";
element("skip").onclick = () => element("view").focus();
document.addEventListener("visibilitychange", refreshIfWatched);
addEventListener("resize", render);
addEventListener("hashchange", () => {
  if (viewNow().loadsOnce) shown = null; // One account never stands under another's address.
  if (shown?.view !== viewNow()) {
    failure = null;
    scrollTo(0, 0);
  }
  render();
  refresh();
});
render();
refresh();
