// Draws samples as a line chart in SVG.

import { make, shape } from "./dom.js";
import { duration } from "./format.js";
import { POLL_INTERVAL } from "./poll.js";
import { WINDOW } from "./samples.js";

/** @import { Sample } from "./samples.js" */

/** The size of the drawing, which is stretched to fit. Text stays outside of it. */
const [WIDTH, HEIGHT] = [600, 100];
/** The time spans that a chart can cover, in milliseconds. It uses the shortest that fits. */
const SPANS = [30_000, 60_000, 120_000, 300_000, WINDOW];
/** A line is interrupted where samples are further apart than this, because the page was hidden or the node down. */
const LONGEST_STEP = 5 * POLL_INTERVAL;

/**
 * What a chart shows.
 * @typedef {object} ChartSpec
 * @property {string} title
 * @property {[name: string, key: Exclude<keyof Sample, "elected">][]} series
 * @property {(value: number) => string} format
 * @property {number} floor the lowest value for the top of the axis
 */

/**
 * Renders a chart. Its legend has the latest values.
 * @param {ChartSpec} spec
 * @param {Sample[]} samples at least one
 */
export function chart({ title, series, format, floor }, samples) {
  const latest = samples[samples.length - 1];
  const span = SPANS.find((it) => it >= latest.time - samples[0].time) ?? WINDOW;
  const top = roundUp(Math.max(floor, ...series.flatMap(([, key]) => samples.map((sample) => sample[key] ?? 0))));
  const x = (/** @type {number} */ time) => (WIDTH * (1 - (latest.time - time) / span)).toFixed(1);
  const y = (/** @type {number} */ value) => (HEIGHT * (1 - value / top)).toFixed(1);

  const lines = series.map(([, key], at) => {
    const steps = samples.map(({ time, [key]: value }, index) => {
      if (value === undefined) return "";
      const before = samples[index - 1];
      const isJoined = before?.[key] !== undefined && time - before.time <= LONGEST_STEP;
      // A step of no length draws an isolated sample as a dot.
      return isJoined ? `L${x(time)} ${y(value)}` : `M${x(time)} ${y(value)}h0`;
    });
    return shape("path", { class: `series s${at}`, d: steps.join("") });
  });
  const marks = samples
    .filter(({ elected }) => elected !== undefined)
    .map(({ time }) => shape("path", { class: "election", d: `M${x(time)} 0V${HEIGHT}` }));
  const rules = shape("path", { class: "rule", d: [0, HEIGHT / 2, HEIGHT].map((at) => `M0 ${at}H${WIDTH}`).join("") });
  const legend = series.map(([name, key], at) => {
    const value = latest[key];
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
