// Polls the state of the node and its cluster, for the header and for all views.

import { Failure, read } from "./api.js";
import { poller } from "./poll.js";

/** How long the node may take to respond, in milliseconds. It waits two seconds for each member. */
const TIMEOUT = 10_000;

/**
 * A member as `/nodes` describes it, with the status that it reports.
 * @typedef {object} Member
 * @property {string} id
 * @property {string} [api_addr]
 * @property {string} addr
 * @property {boolean} voter
 * @property {boolean} leader
 * @property {boolean} reachable
 * @property {number} [free_bytes]
 * @property {number} [rtt] the round-trip time from this node, in seconds
 * @property {string} [error]
 * @property {string} [warning]
 * @property {any} [status] the document of its `/status`, if it is available
 * @property {string} [statusError] why it is not
 */

/**
 * The result of one poll.
 * @typedef {object} Observation
 * @property {any} status the document of `/status`
 * @property {{state: string, detail: string, tone: string, problems: {what: string, advice: string}[]}} verdict
 * @property {Member[]} members sorted by node ID
 * @property {number} now the node's time, in milliseconds since the epoch
 */

/** @type {((seen: Observation | Error) => void)[]} */
const listeners = [];

const polling = poller(async () => {
  const seen = await observe().catch((/** @type {Error} */ error) => error);
  // Further attempts would only raise the node's count of unauthorized requests.
  if (seen instanceof Failure && seen.status === 401) polling.stop();
  for (const listener of listeners) listener(seen);
});

/** @returns {Promise<Observation>} */
async function observe() {
  const options = { signal: AbortSignal.timeout(TIMEOUT) };
  const own = await read("status?key=store", options);
  if (!own.node_id) throw new Error("The node is still opening its database.");
  const [{ nodes }, { members: reports, verdict, ...status }] = await Promise.all([
    read("nodes?ver=2&nonvoters&raft_index&timeout=2s", options),
    // The members are queried at the same moment, so that their applied indexes can be compared.
    read("status?members&timeout=2s", options),
  ]);
  if (verdict === undefined) throw new Error("The node is shutting down.");
  const members = /** @type {Member[]} */ (nodes)
    .toSorted((one, other) => (one.id < other.id ? -1 : 1))
    .map((member) => {
      const report = member.reachable ? reports[member.id] : undefined;
      return { ...member, status: report?.status, statusError: report?.error };
    });
  return { status, verdict, members, now: Date.parse(status.node.current_time) };
}

/**
 * Calls `listener` after each poll, with its result or its error.
 * @param {(seen: Observation | Error) => void} listener
 */
export function subscribe(listener) {
  listeners.push(listener);
}

/** Polls now, and from then on at the interval. */
export const refresh = polling.start;

/**
 * How many log entries a member is behind the leader, if both have reported their status.
 * @param {Member} member
 * @param {Member[]} members
 */
export function lag(member, members) {
  const [newest, own] = [members.find(({ leader }) => leader), member].map(
    (it) => it?.status?.store.raft.applied_index,
  );
  return newest === undefined || own === undefined ? undefined : Math.max(0, newest - own);
}
