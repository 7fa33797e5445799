// The members of the cluster with an operator's actions, and the details of this node.

import { call } from "./api.js";
import { ask } from "./dialogs.js";
import { button, byId, facts, make, problem, records, redraw } from "./dom.js";
import { bytes, timestamp } from "./format.js";
import { memberTable } from "./members.js";
import { refresh, subscribe } from "./monitor.js";

/** @import { Member } from "./monitor.js" */

const trouble = byId("cluster-problem", HTMLElement);
const refusal = byId("cluster-refusal", HTMLElement);
const members = byId("members", HTMLElement);
const node = byId("this-node", HTMLElement);

/** Keeps the view up to date. */
export function start() {
  subscribe((seen) => {
    for (const part of [members, node]) part.classList.toggle("stale", seen instanceof Error);
    if (seen instanceof Error) {
      if (trouble.textContent !== seen.message) trouble.replaceChildren(problem(seen));
      return;
    }
    trouble.replaceChildren();
    const clients = [...applications(seen.members), ...mounts(seen.members)];
    redraw(members, memberTable("Members", seen, actions), ...seen.members.flatMap(warnings), ...clients);
    redraw(node, nodeStatus(seen.status));
  });
}

/**
 * Lists the applications, which only the leader knows.
 * @param {Member[]} all
 */
function applications(all) {
  /** @type {any[]} */
  const listed = all.find(({ leader }) => leader)?.status?.applications ?? [];
  if (listed.length === 0) return [];
  const rows = listed.map(({ name, state, active, standbys, last_takeover_ms, reason, used_bytes, limit_bytes }) => [
    name || "(mount)",
    state,
    active ?? "",
    standbys.join(", "),
    last_takeover_ms ? timestamp(last_takeover_ms) : "",
    reason,
    limit_bytes ? `${bytes(used_bytes)} of ${bytes(limit_bytes)}` : "",
  ]);
  const header = ["Name", "State", "Active host", "Standbys", "Last takeover", "Reason", "Space"];
  return [make("h2", {}, "Applications"), records("Applications", header, rows)];
}

/**
 * Lists the mounts, which only the leader knows.
 * @param {Member[]} all
 */
function mounts(all) {
  /** @type {any[]} */
  const listed = all.find(({ leader }) => leader)?.status?.mounts ?? [];
  if (listed.length === 0) return [];
  const rows = listed.map(({ host, path, role, lag, holds_lock }) => [
    host,
    path,
    role,
    lag.toLocaleString(),
    holds_lock ? "yes" : "no",
  ]);
  return [make("h2", {}, "Mounts"), records("Mounts", ["Host", "Path", "Role", "Behind", "Write lock"], rows)];
}

/** @param {Member} member */
function warnings({ id, error, warning }) {
  return [error, warning].flatMap((text) => (text ? [make("p", { className: "warning" }, `${id}: ${text}`)] : []));
}

/**
 * The action buttons for a member. An unreachable one can neither lead nor start to vote.
 * @param {Member} member
 */
function actions({ id, voter, leader, reachable }) {
  const place = make("div", { className: "actions" });
  /** @type {(text: string, question: string, path: string, method?: string, word?: string) => void} */
  const offer = (text, question, path, method = "POST", word = "") =>
    place.append(button(text, () => act(question, word, path, method, id)));
  if (leader) return place;
  if (voter && reachable) offer("Make leader", `Transfer leadership to ${id}? Writes pause briefly.`, "leader?wait");
  if (voter) offer("Make replica", `Make ${id} a read replica? It will no longer count towards the quorum.`, "demote");
  if (!voter && reachable) offer("Make voter", `Make ${id} a voter? It will count towards the quorum.`, "promote");
  offer(
    "Remove",
    `Remove ${id} from the cluster? It can rejoin only with an empty data directory.`,
    "remove",
    "DELETE",
    id,
  );
  return place;
}

/**
 * Asks for confirmation, sends the request, and shows the outcome.
 * @param {string} question
 * @param {string} word
 * @param {string} path
 * @param {string} method
 * @param {string} id
 */
async function act(question, word, path, method, id) {
  if (!(await ask(question, word))) return;
  refusal.replaceChildren();
  try {
    await call(path, { method, body: JSON.stringify({ id }), headers: { "Content-Type": "application/json" } });
    refresh();
  } catch (error) {
    refusal.replaceChildren(problem(error));
  }
}

/**
 * Renders the status of this node.
 * @param {any} status
 */
function nodeStatus({ build, node, store }) {
  const { raft, sqlite3, leader, dir, dir_size, dir_free } = store;
  const usage = make("meter", { max: dir_size + dir_free, value: dir_size, ariaLabel: "Disk" });
  return facts([
    ["Node", `${store.node_id}, ${raft.state.toLowerCase()}`],
    ["Leader", leader.node_id || "unknown"],
    ["Applied", `entry ${raft.applied_index.toLocaleString()}, ${raft.fsm_pending.toLocaleString()} waiting`],
    // Unlike the size of the file, this includes the pages that are still in the WAL.
    ["Database", bytes(sqlite3.db_size)],
    ["Free pages", bytes(sqlite3.mem_stats.freelist_count * sqlite3.mem_stats.page_size)],
    ["Files", `database ${bytes(sqlite3.size)}, WAL ${bytes(sqlite3.wal_size)}, log ${bytes(raft.log_size)}`],
    ["Disk", dir_free === null ? "unknown" : make("span", {}, `${bytes(dir_free)} free `, usage)],
    ["Directory", dir],
    ["Uptime", node.uptime.replace(/\.\d+s$/, "s")],
    ["Version", `rq ${build.rq}, SQLite ${sqlite3.version}, rqlite API ${build.version}`],
  ]);
}
