// Open transactions, this node's long-running requests, and the cluster's statistics by statement.

import { call, read } from "./api.js";
import { ask, showText } from "./dialogs.js";
import { button, byId, hint, make, problem, records, redraw } from "./dom.js";
import { duration } from "./format.js";
import { poller } from "./poll.js";
import { query } from "./query.js";
import { planTree } from "./results.js";
import { keywords, tokens } from "./statements.js";

/**
 * The statistics of a statement, whose values are replaced by `?`.
 * @typedef {{sql: string, runs: number, errors: number, rows: number, total_seconds: number, longest_seconds: number}} Counts
 */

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

const polling = poller(async () => {
  await Promise.all([
    fill("open-transactions", "db/transactions", transactions),
    fill("running", "db/running", running),
    fill("statistics", STATEMENTS, statistics),
  ]);
});

export const { start: show, stop: hide } = polling;

/** Initializes the controls. */
export function start() {
  order.addEventListener("change", show);
  byId("reset-statistics", HTMLButtonElement).addEventListener("click", () =>
    remove(STATEMENTS, "Reset the statement statistics of all nodes?"),
  );
}

/**
 * Shows the response from a path in a part of the page.
 * @param {string} id
 * @param {string} path
 * @param {(body: any) => HTMLElement} render
 */
async function fill(id, path, render) {
  const place = byId(id, HTMLElement);
  try {
    redraw(place, render(await read(path)));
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

/** @param {{transactions: any[]}} body */
function transactions({ transactions }) {
  if (transactions.length === 0) return hint("No transaction is open.");
  const rows = transactions.map(({ id, user, node, state, holds_lock, age, idle, statements, sql }) => {
    const who = user || "anonymous";
    const tone = state === "aborted" ? "bad" : holds_lock || state === "waiting" ? "warning" : "";
    const abort = () =>
      remove(
        `db/transactions/${encodeURIComponent(id)}`,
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

/** @param {{reads: any[], writes: any[]}} body */
function running({ reads, writes }) {
  const rows = [
    ...reads.map(({ id, sql, seconds, level }) => [
      statement(sql),
      duration(seconds),
      level,
      button("Cancel", () => remove(`db/running/${id}`, "Cancel this read? Its client gets an error.")),
    ]),
    ...writes.map(({ index, seconds, sql }) => [
      make("div", {}, statement(sql ?? ""), hint(`The write in log entry ${index}`)),
      duration(seconds),
      "–",
      button("Cancel", () => remove(`db/running/writes/${index}`, "Cancel this write on all nodes?")),
    ]),
  ];
  if (rows.length === 0) return hint("No long-running request.");
  return records("Running requests", ["Statement", "Running for", "Level", ""], rows);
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
  return make("code", {}, sql.slice(0, SHORT), sql.length > SHORT ? whole : "");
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
