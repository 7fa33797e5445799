// The cluster's open transactions, long-running requests, and statistics by statement.

import { call, read } from "./api.js";
import { ask, showText } from "./dialogs.js";
import { button, byId, hint, make, problem, records, redraw } from "./dom.js";
import { beginning, duration } from "./format.js";
import * as monitor from "./monitor.js";
import { poller } from "./poll.js";
import { query } from "./query.js";
import { planTree } from "./results.js";
import { keywords, tokens } from "./statements.js";

/**
 * The statistics of a statement, whose values are replaced by `?`.
 * @typedef {{sql: string, runs: number, errors: number, rows: number, total_seconds: number, longest_seconds: number}} Counts
 */

/**
 * The response of a member.
 * @typedef {{node: string, prefix: string, body: any}} Report
 */

/** How long a member may take to respond, in milliseconds. */
const TIMEOUT = 3000;
/** How many statements are listed. */
const LISTED = 20;
/** Maximum number of characters shown of a statement. */
const SHORT = 300;
/** The statistics of all members. */
const STATEMENTS = "db/statements?members&timeout=2s";
/** The statements with which `rqsh`, `rqctl` and other tools read the schema. */
const INTROSPECTION = /^\s*(select|with)\b.*\b(sqlite_(schema|master)|pragma_\w+)\b/is;

/** @type {Record<string, (counts: Counts) => number>} What each order ranks by. */
const RANKS = {
  total: (counts) => counts.total_seconds,
  slowest: (counts) => counts.longest_seconds,
  frequent: (counts) => counts.runs,
};

const order = byId("statement-order", HTMLSelectElement);
const refusal = byId("activity-refusal", HTMLElement);

/** @type {Map<string, HTMLElement>} The plans that are shown, by statement. */
const plans = new Map();

/** @type {{id: string, reachable: boolean}[]} The other members. */
let others = [];
let ownId = "";

const polling = poller(async () => {
  await Promise.all([
    fill("open-transactions", () => fromMembers("db/transactions", transactions)),
    fill("running", () => fromMembers("db/running", running)),
    fill("statistics", async () => [statistics(await read(STATEMENTS))]),
  ]);
});

export const { start: show, stop: hide } = polling;

/** Initializes the controls. */
export function start() {
  order.addEventListener("change", show);
  monitor.subscribe((seen) => {
    if (seen instanceof Error) return;
    ownId = seen.status.store.node_id;
    others = seen.members.filter(({ id }) => id !== ownId);
  });
  byId("reset-statistics", HTMLButtonElement).addEventListener("click", () =>
    remove(STATEMENTS, "Reset the statement statistics of all nodes?"),
  );
}

/**
 * Renders the responses of all members, and names those that gave none.
 * @param {string} path
 * @param {(reports: Report[]) => HTMLElement} render
 */
async function fromMembers(path, render) {
  const relayed = others.map(async ({ id, reachable }) => {
    const prefix = `relay/${encodeURIComponent(id)}/`;
    const options = { signal: AbortSignal.timeout(TIMEOUT) };
    return {
      node: id,
      prefix,
      body: reachable ? await read(prefix + path, options).catch(() => undefined) : undefined,
    };
  });
  const reports = [{ node: ownId, prefix: "", body: await read(path) }, ...(await Promise.all(relayed))];
  const missing = reports
    .filter(({ body }) => body === undefined)
    .map(({ node }) => hint(`Node ${node} does not respond.`));
  if (ownId === "") missing.push(hint("The other nodes are not listed yet."));
  return [render(reports.filter(({ body }) => body !== undefined)), ...missing];
}

/**
 * Redraws a part of the page.
 * @param {string} id
 * @param {() => Promise<HTMLElement[]>} render
 */
async function fill(id, render) {
  const place = byId(id, HTMLElement);
  try {
    redraw(place, ...(await render()));
  } catch (error) {
    const message = problem(error);
    if (place.textContent !== message.textContent) place.replaceChildren(message);
  }
}

/**
 * Asks for confirmation, and sends a DELETE request.
 * @param {string} path
 * @param {string} question
 */
async function remove(path, question) {
  if (!(await ask(question))) return;
  refusal.replaceChildren();
  await call(path, { method: "DELETE" }).catch((error) => refusal.replaceChildren(problem(error)));
  show();
}

/** @param {Report[]} reports */
function transactions(reports) {
  // A transaction's own node knows its statements, and the leader knows whether it holds the lock.
  const merged = new Map();
  for (const { node, prefix, body } of reports) {
    for (const listed of body.transactions) {
      const known = merged.get(listed.id);
      const preferred = known === undefined || listed.node === node ? { ...listed, prefix } : known;
      merged.set(listed.id, { ...preferred, holds_lock: listed.holds_lock || known?.holds_lock });
    }
  }
  if (merged.size === 0) return hint("No transaction is open.");

  const oldestFirst = [...merged.values()].sort((one, other) => other.age - one.age);
  const rows = oldestFirst.map(({ id, prefix, user, node, state, holds_lock, age, idle, statements, sql }) => {
    const who = user || "anonymous";
    const tone = state === "aborted" ? "bad" : holds_lock || state === "waiting" ? "warning" : "";
    const abort = () =>
      remove(
        `${prefix}db/transactions/${encodeURIComponent(id)}`,
        `Abort this transaction of ${who}? Its changes are rolled back.`,
      );
    return [
      statement(sql ?? ""),
      `${who} on ${node}`,
      make("span", { className: `badge ${tone}` }, holds_lock ? `${state}, holds the lock` : state),
      duration(age),
      duration(idle),
      statements.toLocaleString(),
      state === "aborted" ? "" : button("Abort", abort),
    ];
  });
  return records("Open transactions", ["Last statement", "User", "State", "Age", "Idle", "Statements", ""], rows);
}

/** @param {Report[]} reports */
function running(reports) {
  const all = (/** @type {string} */ key) =>
    reports.flatMap(({ node, prefix, body }) => [body[key] ?? []].flat().map((it) => ({ ...it, node, prefix })));
  const cancel = (/** @type {string} */ path, /** @type {string} */ question) =>
    button("Cancel", () => remove(path, question));
  // Every node applies the same writes. The one that is furthest ahead can cancel its write.
  const writes = all("writes").sort((one, other) => other.index - one.index || Number(!one.sql) - Number(!other.sql));
  const reads = all("reads").sort((one, other) => other.seconds - one.seconds);

  const rows = [
    ...writes
      .slice(0, 1)
      .map(({ index, seconds, sql, prefix }) => [
        make("div", {}, statement(sql ?? ""), hint(`The write in log entry ${index}`)),
        duration(seconds),
        "all",
        "–",
        cancel(`${prefix}db/running/writes/${index}`, "Cancel this write on all nodes?"),
      ]),
    ...all("dry_run").map(({ transaction, seconds, sql, node, prefix }) => [
      make("div", {}, statement(sql ?? ""), hint("In a transaction")),
      duration(seconds),
      node,
      "–",
      cancel(`${prefix}db/transactions/${transaction}`, "Abort this transaction? Its changes are rolled back."),
    ]),
    ...reads.map(({ id, sql, seconds, level, node, prefix }) => [
      statement(sql),
      duration(seconds),
      node,
      level,
      cancel(`${prefix}db/running/${id}`, "Cancel this read? Its client gets an error."),
    ]),
  ];
  if (rows.length === 0) return hint("No long-running request.");
  return records("Running requests", ["Statement", "Running for", "Node", "Level", ""], rows);
}

/** @param {{statements: Counts[]}} body */
function statistics(body) {
  const statements = body.statements.filter(({ sql }) => !INTROSPECTION.test(sql));
  if (statements.length === 0) return hint("No statement has run yet.");
  const rank = RANKS[order.value];
  const ranked = statements.toSorted((one, other) => rank(other) - rank(one)).slice(0, LISTED);
  const rows = ranked.map(({ sql, runs, errors, rows, total_seconds, longest_seconds }) => {
    // An INSERT of values has no plan, and its list of values is abbreviated.
    const hasPlan = /^(select|update|delete|with|(insert|replace) .* select)\b/.test(keywords(sql));
    return [
      make("div", {}, statement(sql), plans.get(sql) ?? ""),
      runs.toLocaleString(),
      ...[total_seconds, total_seconds / Math.max(1, runs), longest_seconds].map(duration),
      rows.toLocaleString(),
      make("span", { className: errors > 0 ? "bad" : "" }, errors.toLocaleString()),
      hasPlan ? button("Plan", () => togglePlan(sql), { ariaExpanded: String(plans.has(sql)) }) : "",
    ];
  });
  return records("Statement statistics", ["Statement", "Runs", "Total", "Mean", "Longest", "Rows", "Errors", ""], rows);
}

/** @param {string} sql */
function statement(sql) {
  const whole = button("…", () => showText(sql), { ariaLabel: "The whole statement" });
  return make("code", {}, beginning(sql, SHORT), sql.length > SHORT ? whole : "");
}

/**
 * Shows or hides the plan of a statement. Its values are unknown, so all parameters are NULL.
 * @param {string} sql
 */
async function togglePlan(sql) {
  if (!plans.delete(sql)) {
    const parts = tokens(sql).map(({ text, kind }) => (kind === "parameter" ? "?1" : text));
    const explained = `EXPLAIN QUERY PLAN ${parts.join("")}`;
    const found = query([parts.includes("?1") ? [explained, null] : explained]);
    const caveat = parts.includes("?1") ? hint("Planned without the values, so the real plan may differ.") : "";
    plans.set(sql, await found.then(([result]) => make("div", {}, planTree(result), caveat), problem));
  }
  show();
}
