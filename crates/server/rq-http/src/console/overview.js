// The first view: the verdict on the cluster, its nodes, live charts, and how well the data is protected.

import { chart } from "./chart.js";
import { byId, hint, make, redraw } from "./dom.js";
import { ago, bytes, duration, plural } from "./format.js";
import { memberTable } from "./members.js";
import { subscribe } from "./monitor.js";
import { archive, backups } from "./protection.js";
import { record, samples } from "./samples.js";

/** @import { Observation } from "./monitor.js" */

/** @type {import("./chart.js").ChartSpec[]} */
const CHARTS = [
  {
    title: "SQL requests",
    series: [
      ["all", "requests"],
      ["failed", "failures"],
    ],
    format: (rate) => `${rate.toLocaleString(undefined, { maximumFractionDigits: rate < 10 ? 1 : 0 })}/s`,
    floor: 1,
  },
  {
    title: "Latency",
    series: [
      ["p50", "p50"],
      ["p99", "p99"],
    ],
    format: duration,
    floor: 0.001,
  },
  {
    title: "Replication lag",
    series: [["highest", "lag"]],
    format: (count) => plural(count, "entry", "entries"),
    floor: 10,
  },
  {
    title: "Size",
    series: [
      ["database", "database"],
      ["WAL", "wal"],
    ],
    format: bytes,
    floor: 1000,
  },
];

const banner = byId("verdict", HTMLElement);
const body = byId("overview-body", HTMLElement);

/** Keeps the view up to date. The charts also collect samples while another view is shown. */
export function start() {
  subscribe((seen) => {
    body.classList.toggle("stale", seen instanceof Error);
    if (seen instanceof Error) {
      showVerdict("bad", make("h2", {}, "The state of the cluster is unknown"), make("p", {}, seen.message));
      return;
    }
    record(seen);
    draw(seen);
  });
}

/** @param {Observation} seen */
function draw(seen) {
  const own = seen.status.store.node_id;
  const { state, detail, tone, problems } = seen.verdict;
  const items = problems.map(({ what, advice }) =>
    make("li", {}, make("p", {}, what), make("p", { className: "advice" }, advice)),
  );
  showVerdict(
    tone,
    make("h2", {}, make("strong", {}, state), `: ${detail}`),
    ...(items.length === 0 ? [] : [make("ul", {}, ...items)]),
  );
  const elections = samples.filter(({ elected }) => elected !== undefined).slice(-3);
  const changes = elections.map(({ elected, time }) => `${elected} became the leader ${ago(time, seen.now)}`);
  redraw(
    body,
    memberTable("Nodes", seen),
    make("div", { className: "charts" }, ...CHARTS.map((spec) => chart(spec, samples))),
    hint(
      `Requests, latency and size are those of node ${own}, since this page was opened. `,
      changes.length === 0 ? "" : make("span", { className: "elections" }, `${changes.join("; ")}.`),
    ),
    make("div", { className: "protection" }, backups(seen), archive(seen)),
  );
  body.hidden = false;
}

/**
 * Shows the verdict. An unchanged one is left alone, so that a screen reader does not repeat it.
 * @param {string} tone
 * @param {...HTMLElement} parts
 */
function showVerdict(tone, ...parts) {
  banner.dataset.tone = tone;
  if (banner.textContent !== parts.map((part) => part.textContent).join("")) banner.replaceChildren(...parts);
}
