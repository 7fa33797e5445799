// The recorded past of the cluster, for a period that the user chooses: charts, incidents and events.

import { read } from "./api.js";
import { chart } from "./chart.js";
import { byId, hint, make, problem, redraw } from "./dom.js";
import { bytes, duration, plural } from "./format.js";
import { rememberChoice } from "./memory.js";

/**
 * One sentence about a moment or a period. Times are in milliseconds since the epoch.
 * @typedef {{time_ms: number, until_ms: number | null, text: string, details: string[]}} Line
 */

/** @typedef {{runs: number, time_us: number, steps: number}} Usage */

/**
 * @typedef {object} Incident
 * @property {{since_ms: number, until_ms: number}} period
 * @property {boolean} is_ongoing
 * @property {string} summary
 * @property {Line[]} timeline
 * @property {{sql: string | null, share: number, slowdown: {before: Usage, after: Usage} | null} | null} statement
 * @property {string} advice
 */

/** @typedef {"requests" | "failures" | "p50" | "p99" | "lag" | "database" | "wal"} SeriesName */

/**
 * The response of `/recorder?members`.
 * @typedef {object} Report
 * @property {{since_ms: number, until_ms: number}} period
 * @property {Incident[]} incidents
 * @property {Line[]} gaps
 * @property {Line[]} events
 * @property {Record<SeriesName, (number | null)[]> & {step_ms: number}} charts
 */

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

/** The nodes take a sample at this interval, in milliseconds, and a chart has at most this many points. */
const [SAMPLE_INTERVAL, POINTS_MAX] = [10_000, 360];
/** The number of the latest events, and of the latest gaps, that are listed. */
const LINES_MAX = 10;

const choice = byId("period", HTMLSelectElement);
const body = byId("past", HTMLElement);

/** The node's time at the last poll, and the time from which the next request is due. */
let now = 0;
let due = 0;
let isLoading = false;

export function start() {
  rememberChoice(choice);
  choice.addEventListener("change", () => {
    due = 0;
    update(now);
  });
}

/**
 * Requests the report if the view is shown, and a new one is due.
 * @param {number} time the node's time
 */
export async function update(time) {
  now = time;
  if (isLoading || now < due || byId("overview", HTMLElement).hidden) return;

  // A period that begins at a whole step keeps its points in place between requests. It ends now.
  const length = Number(choice.value) * 60_000;
  const step = Math.ceil(length / POINTS_MAX / SAMPLE_INTERVAL) * SAMPLE_INTERVAL;
  const start = new Date(Math.ceil((now + SAMPLE_INTERVAL) / step) * step - length).toISOString();

  // Every member reads its files for a request, so a long period is refreshed less often.
  due = now + Math.min(step / 3, 60_000);
  isLoading = true;
  try {
    draw(await read(`recorder?members&brief&since=${start}&timeout=4s`));
  } catch (error) {
    redraw(body, problem(error));
  } finally {
    isLoading = false;
  }
  // The period was changed during the request.
  if (due === 0) await update(now);
}

/** @param {Report} report */
function draw(report) {
  const { incidents, gaps, events } = report;
  redraw(
    body,
    make("div", { className: "charts" }, ...CHARTS.map((spec) => chart(spec, report))),
    hint("The charts cover all members. Incidents are shaded, and other events are marked by dashed lines."),
    make("h3", {}, incidents.length === 0 ? "No incident" : plural(incidents.length, "incident")),
    ...incidents.toReversed().map(incident),
    ...section("Gaps, in which an incident may be hidden", gaps),
    ...section("Other events", events),
  );
}

/** @param {Incident} it */
function incident({ period, is_ongoing: isOngoing, summary, timeline, statement, advice }) {
  const when = isOngoing ? `Since ${localTime(period.since_ms)}` : interval(period.since_ms, period.until_ms);
  return make(
    "section",
    { className: "incident card" },
    make("h4", {}, `${when}: ${summary}`),
    list(timeline),
    ...(statement === null ? [] : culprit(statement)),
    make("p", { className: "advice" }, advice),
  );
}

/** @param {NonNullable<Incident["statement"]>} statement */
function culprit({ sql, share, slowdown }) {
  const cost = (/** @type {Usage} */ { runs, time_us: time, steps }) =>
    `${plural(Math.round(steps / runs), "step")} and ${duration(time / runs / 1e6)}`;
  return [
    make(
      "p",
      {},
      `During the overload, one statement took ${Math.round(share * 100)} % of the time: `,
      sql === null ? "its text needs the permission query, or was not stored." : make("code", {}, sql),
    ),
    slowdown === null ? "" : make("p", {}, `A run took ${cost(slowdown.before)}, and then ${cost(slowdown.after)}.`),
  ];
}

/**
 * @param {string} title
 * @param {Line[]} lines
 */
function section(title, lines) {
  if (lines.length === 0) return [];
  const heading = lines.length > LINES_MAX ? `${title} (the last ${LINES_MAX} of ${lines.length})` : title;
  return [make("h3", {}, heading), list(lines.slice(-LINES_MAX))];
}

/** @param {Line[]} lines */
function list(lines) {
  const items = lines.map(({ time_ms: since, until_ms: until, text, details }) =>
    make("li", {}, make("time", {}, interval(since, until ?? since)), " ", [text, ...details].join("; ")),
  );
  return make("ul", { className: "events" }, ...items);
}

/**
 * @param {number} since
 * @param {number} until
 */
function interval(since, until) {
  const [start, end] = [since, until].map(localTime);
  return start === end ? start : `${start} to ${end}`;
}

/**
 * Formats a time in the browser's zone, with its date unless that is today.
 * @param {number} time
 */
function localTime(time) {
  const date = new Date(time);
  return date.toDateString() === new Date(now).toDateString() ? date.toLocaleTimeString() : date.toLocaleString();
}
