// Draws the series of a report as a line chart in SVG.

import { make, shape } from "./dom.js";
import { duration } from "./format.js";

/** @import { Report, SeriesName } from "./past.js" */

/** The size of the drawing, which is stretched to fit. Text stays outside of it. */
const [WIDTH, HEIGHT] = [600, 100];
/** A line is interrupted where points are further apart than this, in milliseconds, because no node has records. */
const LONGEST_STEP = 20_000;

/**
 * What a chart shows.
 * @typedef {object} ChartSpec
 * @property {string} title
 * @property {[name: string, key: SeriesName][]} series
 * @property {(value: number) => string} format
 * @property {number} floor the lowest value for the top of the axis
 */

/**
 * Renders a chart. Its legend has the latest values.
 * @param {ChartSpec} spec
 * @param {Report} report
 */
export function chart({ title, series, format, floor }, { period, charts, incidents, events }) {
  const span = period.until_ms - period.since_ms;
  const top = roundUp(Math.max(floor, ...series.flatMap(([, key]) => charts[key].map((value) => value ?? 0))));
  const x = (/** @type {number} */ time) => (WIDTH * Math.max(0, (time - period.since_ms) / span)).toFixed(1);
  const y = (/** @type {number} */ value) => (HEIGHT * (1 - value / top)).toFixed(1);

  const lines = series.map(([, key], at) => {
    let previous = Number.NEGATIVE_INFINITY;
    const steps = charts[key].map((value, index) => {
      if (value === null) return "";
      const time = Math.min(period.since_ms + (index + 1) * charts.step_ms, period.until_ms);
      const isJoined = time - previous <= Math.max(charts.step_ms, LONGEST_STEP);
      previous = time;
      // A step of no length draws an isolated point as a dot.
      return isJoined ? `L${x(time)} ${y(value)}` : `M${x(time)} ${y(value)}h0`;
    });
    return shape("path", { class: `series s${at}`, d: steps.join("") });
  });
  const marks = [
    ...incidents.map(({ period: { since_ms: since, until_ms: until } }) =>
      shape("path", { class: "trouble", d: `M${x(since)} 0V${HEIGHT}H${x(until)}V0z` }),
    ),
    ...events.map(({ time_ms: time }) => shape("path", { class: "event", d: `M${x(time)} 0V${HEIGHT}` })),
  ];
  const rules = shape("path", { class: "rule", d: [0, HEIGHT / 2, HEIGHT].map((at) => `M0 ${at}H${WIDTH}`).join("") });
  const legend = series.map(([name, key], at) => {
    const value = charts[key].findLast((it) => it !== null) ?? undefined;
    return make("span", { className: `s${at}` }, `${name} `, make("b", {}, value === undefined ? "–" : format(value)));
  });
  const box = { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true" };
  const axis = (/** @type {string} */ className, /** @type {string[]} */ ...labels) =>
    make("div", { className, ariaHidden: "true" }, ...labels.map((label) => make("span", {}, label)));
  return make(
    "figure",
    { className: "chart card", ariaLabel: title },
    make("figcaption", {}, make("h3", {}, title), make("div", { className: "legend" }, ...legend)),
    axis("y-axis", format(top), "0"),
    shape("svg", box, rules, ...marks, ...lines.reverse()),
    axis("x-axis", `${duration(span / 1000)} ago`, "now"),
  );
}

/**
 * Rounds up to 1, 2 or 5 times a power of ten.
 * @param {number} value
 */
function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 5].find((step) => step * power >= value) ?? 10);
}
