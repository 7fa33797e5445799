// The SQL editor: runs statements, shows their results and plans, and keeps a history.

import { call, Failure } from "./api.js";
import { byId, make, problem } from "./dom.js";
import { grid, PAGE } from "./grid.js";
import { recall, remember, rememberChoice } from "./memory.js";
import * as names from "./names.js";
import { pieces, split } from "./statements.js";
import { asCsv, asJson, asText, parse } from "./values.js";

/** @import { Result, Value } from "./values.js" */

/** How many texts the history keeps. */
const HISTORY = 50;
/** Longer texts are not coloured, as that would take longer than typing, and not kept. */
const LONG = 50_000;

const text = byId("statements", HTMLTextAreaElement);
const colours = byId("colours", HTMLElement);
const parameters = byId("parameters", HTMLInputElement);
const level = byId("level", HTMLSelectElement);
const transaction = byId("transaction", HTMLInputElement);
const results = byId("results", HTMLElement);
const stop = byId("stop", HTMLButtonElement);
const list = byId("history", HTMLElement);

/** @type {string[]} The newest first. */
let history = [];

/** Makes the editor work. */
export function start() {
  rememberChoice(level);
  history = JSON.parse(recall("history") ?? "[]");
  showHistory();
  text.value = history[0] ?? "";
  colour();
  text.addEventListener("input", colour);
  names.start();
  text.addEventListener("scroll", () => colours.scrollTo(text.scrollLeft, text.scrollTop));
  text.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    if (!event.repeat) run("");
  });
  byId("editor", HTMLFormElement).addEventListener("submit", (event) => {
    event.preventDefault();
    run("");
  });
  byId("run", HTMLButtonElement).addEventListener("click", (event) => {
    // A write may be done before the second click of a double click.
    if (event.detail > 1) event.preventDefault();
  });
  byId("plan", HTMLButtonElement).addEventListener("click", () => run("EXPLAIN QUERY PLAN "));
  byId("forget", HTMLButtonElement).addEventListener("click", () => {
    history = [];
    remember("history", "[]");
    showHistory();
  });
}

/** Colours the text, which lies over its coloured copy. */
function colour() {
  const parts =
    text.value.length > LONG
      ? [text.value]
      : pieces(text.value).map(({ text, kind }) => make("span", { className: kind }, text));
  // The line feed keeps an empty last line as high as it is in the text.
  colours.replaceChildren(...parts, "\n");
}

/**
 * Runs the selected text, or all of it.
 * @param {string} before what to put before each statement
 */
async function run(before) {
  const selected = text.value.slice(text.selectionStart, text.selectionEnd);
  const source = selected.trim() === "" ? text.value : selected;
  const statements = split(source);
  if (statements.length === 0 || !stop.disabled) return;
  const isOneTransaction = transaction.checked;
  const abort = new AbortController();
  stop.onclick = () => abort.abort();
  stop.disabled = false;
  results.replaceChildren(make("p", { className: "hint" }, "Running …"));
  try {
    const found = await send(
      statements.map((statement) => before + statement),
      abort.signal,
    );
    const isPlan = before !== "";
    results.replaceChildren(...found.map((result, at) => (isPlan ? plan : outcome)(statements[at] ?? "", result)));
    // A result that is too large to be sent undoes nothing.
    const failure = found.at(-1)?.error;
    if (isOneTransaction && !isPlan && failure !== undefined && !failure.startsWith("result too large")) {
      const left = statements.length - found.length;
      const rest = left === 0 ? "" : ` ${plural(left, "statement was", "statements were")} not run.`;
      results.prepend(problem(`Nothing was changed: what the statements below did is undone.${rest}`));
    }
    keep(text.value);
  } catch (error) {
    const stopped =
      "Stopped waiting. A read is cancelled, but a write may still be done: look before you run it again.";
    results.replaceChildren(problem(abort.signal.aborted ? stopped : error));
  } finally {
    stop.disabled = true;
  }
}

/**
 * Has the node run statements.
 * @param {string[]} statements
 * @param {AbortSignal} signal
 * @returns {Promise<Result[]>}
 */
async function send(statements, signal) {
  /** @type {(string | Value[])[]} */
  let body = statements;
  if (parameters.value.trim() !== "") {
    if (statements.length > 1) throw new Error("Parameters are for one statement. Select the one to run.");
    body = [[statements[0], ...bound(parameters.value)]];
  }
  const options = {
    method: "POST",
    body: JSON.stringify(body),
    headers: { "Content-Type": "application/json" },
    signal,
  };
  const query = `?exact&timings&level=${level.value}${transaction.checked ? "&transaction" : ""}`;
  const answer = await call(`db/request${query}`, options).catch((error) => {
    // Who may only read uses the endpoint that only reads.
    if (error instanceof Failure && error.status === 401) return call(`db/query${query}`, options);
    throw error;
  });
  const { results, error } = parse(await answer.text());
  if (error !== undefined) throw new Error(error);
  return results;
}

/**
 * The parameters of a statement: a list, or an object of names.
 * @param {string} json
 * @returns {Value[]}
 */
function bound(json) {
  try {
    return [parse(json)].flat();
  } catch {
    throw new Error('The parameters are no JSON. Write them like [1, "Ada"] or {"name": "Ada"}.');
  }
}

/**
 * What came of a statement.
 * @param {string} statement
 * @param {Result} result
 */
function outcome(statement, { columns, values = [], error, rows_affected, last_insert_id, time }) {
  const took = time === undefined ? "" : `${(Number(asText(time)) * 1000).toFixed(1)} ms`;
  const shown = make("section", { className: "result" }, make("h3", {}, title(statement)));
  if (error !== undefined) {
    shown.append(problem(error));
    if (values.length === 0) return shown;
  }
  if (columns === undefined) {
    const changed = rows_affected === undefined ? "Done" : plural(Number(rows_affected), "row changed", "rows changed");
    const last = last_insert_id === undefined ? "" : `, last rowid ${asText(last_insert_id)}`;
    shown.append(make("p", {}, `${changed}${last}`, make("span", { className: "hint" }, ` ${took}`)));
    return shown;
  }
  const save = (/** @type {string} */ name, /** @type {string} */ type, /** @type {typeof asCsv} */ write) =>
    make(
      "button",
      { type: "button", onclick: () => download(name, type, write(columns, values)) },
      name.slice(7).toUpperCase(),
    );
  shown.append(
    grid("Result", { columns, rows: (offset) => values.slice(offset, offset + PAGE + 1) }),
    make(
      "div",
      { className: "bar" },
      save("result.csv", "text/csv", asCsv),
      save("result.json", "application/json", asJson),
      make("span", { className: "hint" }, `${plural(values.length, "row", "rows")}, ${took}`),
    ),
  );
  return shown;
}

/**
 * The beginning of a statement, on one line and without comments.
 * @param {string} statement
 */
function title(statement) {
  const parts = pieces(statement.slice(0, 2000)).filter(({ kind }) => kind !== "comment");
  return parts
    .map(({ text, kind }) => (kind === "space" ? " " : text))
    .join("")
    .trim()
    .slice(0, 200);
}

/**
 * @param {number} count
 * @param {string} one
 * @param {string} many
 */
function plural(count, one, many) {
  return `${count.toLocaleString()} ${count === 1 ? one : many}`;
}

/**
 * How SQLite would run a statement: steps below steps.
 * @param {string} statement
 * @param {Result} result
 */
function plan(statement, { values = [], error }) {
  const shown = make("section", { className: "result" }, make("h3", {}, `Plan of ${title(statement)}`));
  if (error !== undefined) shown.append(problem(error));
  /** @type {Map<string, HTMLElement>} */
  const lists = new Map([["0", make("ul", { className: "plan" })]]);
  for (const [id, parent, , detail] of values) {
    const below = make("ul");
    lists.set(String(id), below);
    lists.get(String(parent))?.append(make("li", {}, String(detail), below));
  }
  shown.append(lists.get("0") ?? "");
  return shown;
}

/**
 * Saves a text as a file.
 * @param {string} name
 * @param {string} type
 * @param {string} content
 */
function download(name, type, content) {
  const href = URL.createObjectURL(new Blob([content], { type }));
  make("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/**
 * Puts a text at the top of the history.
 * @param {string} ran
 */
function keep(ran) {
  if (ran.length > LONG) return;
  history = [ran, ...history.filter((known) => known !== ran)].slice(0, HISTORY);
  remember("history", JSON.stringify(history));
  showHistory();
}

function showHistory() {
  const again = (/** @type {string} */ ran) => () => {
    text.value = ran;
    colour();
    text.focus();
  };
  list.replaceChildren(
    ...history.map((ran) => make("li", {}, make("button", { type: "button", onclick: again(ran) }, ran))),
  );
}
