// The change stream: row changes as they are committed.

import { call, Failure } from "./api.js";
import { byId, make } from "./dom.js";
import { shortened } from "./format.js";
import { lines } from "./lines.js";
import { unknownTables } from "./schema.js";
import { asText, parse } from "./values.js";

/** @import { Value } from "./values.js" */

/** Maximum number of changes shown. */
const SHOWN = 500;
/** Delay before reconnecting, in milliseconds. */
const RECONNECT_DELAY = 2000;

/**
 * The change of a row.
 * @typedef {object} Change
 * @property {string} op
 * @property {string} table
 * @property {Value} [new_row_id]
 * @property {Value} [old_row_id]
 * @property {Record<string, Value>} [before]
 * @property {Record<string, Value>} [after]
 * @property {string} [error] why the values are missing
 */

const tables = byId("changes-tables", HTMLInputElement);
const since = byId("changes-since", HTMLInputElement);
const toggle = byId("changes-switch", HTMLButtonElement);
const status = byId("changes-status", HTMLElement);
const warnings = byId("changes-warnings", HTMLElement);
const list = byId("changes-list", HTMLElement);

/** @type {AbortController | undefined} */
let following;

/** Initializes the form. */
export function start() {
  byId("changes-form", HTMLFormElement).addEventListener("submit", (event) => {
    event.preventDefault();
    if (following === undefined) follow();
    else following.abort();
  });
  byId("changes-clear", HTMLButtonElement).addEventListener("click", () => list.replaceChildren());
}

/** Follows the changes until stopped or refused. */
async function follow() {
  following = new AbortController();
  const { signal } = following;
  toggle.textContent = "Stop";
  let last = since.value.trim();
  /** @type {string | undefined} */
  let cluster;
  warnAboutUnknownTables();
  while (!signal.aborted) {
    try {
      const query = new URLSearchParams({ exact: "" });
      if (last !== "") query.set("since", last);
      if (tables.value.trim() !== "") query.set("tables", tables.value.replace(/\s*,\s*/g, ",").trim());
      /** @type {Record<string, string>} */
      const headers = { Accept: "application/x-ndjson" };
      if (cluster) headers["X-Rq-Cluster"] = cluster;
      const response = await call(`db/changes?${query}`, { signal, headers });
      // Without an index, a reconnected stream begins now.
      if (cluster !== undefined && last === "") showLine({ gap: "changes during the reconnection are not shown" });
      cluster = response.headers.get("X-Rq-Cluster") ?? "";
      status.textContent = "Waiting for changes …";
      for await (const line of lines(response)) {
        if (line.trim() !== "") last = showLine(parse(line)) ?? last;
      }
      status.textContent = "The node ended the stream. Reconnecting …";
    } catch (error) {
      if (signal.aborted) break;
      if (error instanceof Failure && error.status !== 0) {
        status.textContent = error.status === 404 ? "This node has no change stream." : error.message;
        break;
      }
      status.textContent = "The connection was lost. Reconnecting …";
    }
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_DELAY));
  }
  if (signal.aborted) status.textContent = "Stopped.";
  toggle.textContent = "Follow";
  following = undefined;
}

/** Names the chosen tables that do not exist. They are still followed, because they may be created or have been dropped. */
async function warnAboutUnknownTables() {
  warnings.replaceChildren();
  const unknown = await unknownTables(tables.value);
  warnings.replaceChildren(...unknown.map((name) => make("p", { className: "warning" }, `There is no table ${name}.`)));
}

/**
 * Shows the changes of a log entry, and returns its index.
 * @param {{index?: Value, gap?: string, error?: string, commit_timestamp?: number, events?: Change[]}} line
 */
function showLine({ index, gap, error, commit_timestamp, events = [] }) {
  const number = index === undefined ? undefined : asText(index);
  const time = commit_timestamp === undefined ? "" : new Date(commit_timestamp).toLocaleTimeString();
  const problem = gap ?? error;
  const items = events.map((event) =>
    make("li", {}, make("span", { className: "hint" }, `${number} · ${time}`), ...change(event)),
  );
  if (problem !== undefined) items.push(make("li", { className: "warning" }, problem));
  list.prepend(...items.reverse());
  while (list.childElementCount > SHOWN) list.lastElementChild?.remove();
  return number;
}

/**
 * Renders a row change. For an update, only the changed columns are shown.
 * @param {Change} change
 */
function change({ op, table, new_row_id, old_row_id, before = {}, after = {}, error }) {
  const names = [...new Set([...Object.keys(before), ...Object.keys(after)])];
  const row = asText(new_row_id ?? old_row_id ?? null);
  const text = (/** @type {Value | undefined} */ value) =>
    value === null ? "NULL" : shortened(asText(value ?? ""), 200);
  const parts = names.flatMap((name) => {
    const [old, now] = [before[name], after[name]].map(text);
    if (op === "UPDATE" && JSON.stringify(before[name]) === JSON.stringify(after[name])) {
      // Without a row id the unchanged columns identify the row.
      return row === "" ? [make("span", { className: "field" }, make("b", {}, name), ` ${now}`)] : [];
    }
    const value = make("span", {});
    if (op !== "INSERT") value.append(make("del", {}, old));
    if (op === "UPDATE") value.append(" → ");
    if (op !== "DELETE") value.append(make("ins", {}, now));
    return [make("span", { className: "field" }, make("b", {}, name), " ", value)];
  });
  if (error !== undefined) parts.push(make("span", { className: "warning" }, error));
  return [
    make("span", { className: `badge ${op.toLowerCase()}` }, op),
    make("strong", {}, `${table} ${row}`),
    ...parts,
  ];
}
