// Turns observations into the samples of the charts. The node keeps only totals, so the history starts with the page.

import { lag } from "./monitor.js";

/** @import { Observation } from "./monitor.js" */

/** How long samples are kept, in milliseconds. */
export const WINDOW = 600_000;

/**
 * The measurements at one time. Rates and latencies cover the time since the previous sample.
 * @typedef {object} Sample
 * @property {number} time in milliseconds since the epoch
 * @property {number} [requests] per second
 * @property {number} [failures] responses with a 5xx status, per second
 * @property {number} [p50] in seconds
 * @property {number} [p99]
 * @property {number} [lag] of the member that is furthest behind, in entries
 * @property {number} database in bytes
 * @property {number} wal in bytes
 * @property {string} [elected] the node that became the leader since the previous sample
 */

/** @type {Sample[]} Oldest first. */
export const samples = [];

/** @type {{time: number, started: string, totals: ReturnType<typeof totals>} | undefined} */
let previous;
/** @type {string | undefined} The last known leader. */
let leader;

/**
 * Adds a sample.
 * @param {Observation} seen
 */
export function record({ status, members, metrics, now: time }) {
  const current = { time, started: status.node.start_time, totals: totals(metrics) };
  const lags = members.flatMap((member) => lag(member, members) ?? []);
  const { db_size: database, wal_size: wal } = status.store.sqlite3;
  /** @type {Sample} */
  const sample = { time, database, wal, lag: lags.length === 0 ? undefined : Math.max(...lags) };
  const leading = members.find((member) => member.leader)?.id ?? leader;
  if (previous !== undefined && leading !== leader) sample.elected = leading;
  // A restart resets the totals.
  if (previous && previous.started === current.started && time > previous.time) {
    const [before, seconds] = [previous.totals, (time - previous.time) / 1000];
    const buckets = [...current.totals.buckets].map(([bound, count]) => [
      bound,
      count - (before.buckets.get(bound) ?? 0),
    ]);
    sample.requests = (buckets.at(-1)?.[1] ?? 0) / seconds;
    sample.failures = (current.totals.failures - before.failures) / seconds;
    sample.p50 = quantile(0.5, buckets);
    sample.p99 = quantile(0.99, buckets);
  }
  [previous, leader] = [current, leading];
  samples.splice(0, samples.length, ...samples.filter((old) => old.time < time && old.time >= time - WINDOW), sample);
}

/**
 * Sums the latency buckets and the failures of the endpoints that run SQL.
 * @param {string} metrics
 */
function totals(metrics) {
  /** @type {Map<number, number>} The number of requests up to each latency. */
  const buckets = new Map();
  let failures = 0;
  for (const [, name, labels, count] of metrics.matchAll(/^rq_http_(\w+)\{(.*)\} (\S+)$/gm)) {
    if (/endpoint="(other|backup|load)"/.test(labels)) continue;
    if (name === "requests_total" && labels.includes('"5xx"')) failures += Number(count);
    if (name !== "request_duration_seconds_bucket") continue;
    const bound = Number(/\ble="(.*?)"/.exec(labels)?.[1].replace("Inf", "Infinity"));
    buckets.set(bound, (buckets.get(bound) ?? 0) + Number(count));
  }
  return { buckets, failures };
}

/**
 * Estimates a quantile by linear interpolation, as `histogram_quantile` of Prometheus does.
 * @param {number} share
 * @param {number[][]} buckets upper bounds with cumulative counts, ascending
 */
function quantile(share, buckets) {
  const rank = share * (buckets.at(-1)?.[1] ?? 0);
  if (rank === 0) return undefined;
  const at = buckets.findIndex(([, count]) => count >= rank);
  const [[low, below], [high, count]] = [buckets[at - 1] ?? [0, 0], buckets[at]];
  return high === Number.POSITIVE_INFINITY ? low : low + ((high - low) * (rank - below)) / (count - below);
}
