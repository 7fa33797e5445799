// The changes of rows as they happen.

import { call, Failure } from "./api.js";
import { byId, make } from "./dom.js";
import { lines } from "./lines.js";
import { asText, parse } from "./values.js";

/** @import { Value } from "./values.js" */

/** The most changes shown. */
const SHOWN = 500;
/** The pause before connecting again in milliseconds. */
const PAUSE = 2000;

/**
 * The change of a row.
 * @typedef {object} Change
 * @property {string} op
 * @property {string} table
 * @property {Value} [new_row_id]
 * @property {Value} [old_row_id]
 * @property {Record<string, Value>} [before]
 * @property {Record<string, Value>} [after]
 * @property {string} [error] why the row isn't there
 */

const tables = byId("changes-tables", HTMLInputElement);
const since = byId("changes-since", HTMLInputElement);
const toggle = byId("changes-switch", HTMLButtonElement);
const said = byId("changes-said", HTMLElement);
const list = byId("changes-list", HTMLElement);

/** @type {AbortController | undefined} */
let following;

/** Makes the form work. */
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
  while (!signal.aborted) {
    try {
      const query = new URLSearchParams();
      if (last !== "") query.set("since", last);
      if (tables.value.trim() !== "") query.set("tables", tables.value.replace(/\s*,\s*/g, ",").trim());
      const answer = await call(`db/changes?${query}`, { signal, headers: { Accept: "application/x-ndjson" } });
      said.textContent = "Waiting for changes …";
      for await (const line of lines(answer)) {
        if (line.trim() !== "") last = showLine(parse(line)) ?? last;
      }
      said.textContent = "The node ended the stream. Connecting again …";
    } catch (error) {
      if (signal.aborted) break;
      if (error instanceof Failure && error.status !== 0) {
        said.textContent = error.status === 404 ? "This node has no stream of changes." : error.message;
        break;
      }
      said.textContent = "The connection is lost. Connecting again …";
    }
    await new Promise((resolve) => setTimeout(resolve, PAUSE));
  }
  if (signal.aborted) said.textContent = "Stopped.";
  toggle.textContent = "Follow";
  following = undefined;
}

/**
 * Shows the changes of a log entry, and returns its number.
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
 * What happened to a row: of an update only the columns that changed.
 * @param {Change} change
 */
function change({ op, table, new_row_id, old_row_id, before = {}, after = {}, error }) {
  const names = [...new Set([...Object.keys(before), ...Object.keys(after)])];
  const row = asText(new_row_id ?? old_row_id ?? null);
  const text = (/** @type {Value | undefined} */ value) => {
    const whole = value === null ? "NULL" : asText(value ?? "");
    return whole.length > 200 ? `${whole.slice(0, 200)}…` : whole;
  };
  const parts = names.flatMap((name) => {
    const [old, now] = [before[name], after[name]].map(text);
    if (op === "UPDATE" && JSON.stringify(before[name]) === JSON.stringify(after[name])) {
      // Without a row id only the other columns say which row it is.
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
