// The SQL editor: runs statements, shows their results and plans, and keeps a history.

import { call, Failure } from "./api.js";
import { danger } from "./danger.js";
import { ask } from "./dialogs.js";
import { button, byId, hint, make, problem } from "./dom.js";
import { review, sendAfter } from "./foreign-keys.js";
import { beginning, characterStart, sentence } from "./format.js";
import { recall, remember, rememberChoice } from "./memory.js";
import * as names from "./names.js";
import { locate, locateAmong } from "./position.js";
import { outcome, plan, title } from "./results.js";
import { runScript } from "./script.js";
import * as session from "./session.js";
import { keywords, split, tokens } from "./statements.js";
import * as transactionBar from "./transaction.js";
import { parse } from "./values.js";

/** @import { Report } from "./script.js" */
/** @import { Result, Value } from "./values.js" */

/** Number of scripts kept in the history. */
const HISTORY = 50;
/** Longer scripts are neither highlighted, which would slow typing, nor kept in the history. */
const LONG = 50_000;
/** How many destructive statements a confirmation lists. */
const LISTED = 5;
/** How many characters are shown on each side of an error. */
const CONTEXT = 40;

const text = byId("statements", HTMLTextAreaElement);
const colours = byId("colours", HTMLElement);
const parameters = byId("parameters", HTMLInputElement);
const level = byId("level", HTMLSelectElement);
const transaction = byId("transaction", HTMLInputElement);
const results = byId("results", HTMLElement);
const stop = byId("stop", HTMLButtonElement);
const list = byId("editor-history", HTMLElement);

/** @type {string[]} Newest first. */
let history = [];

/** Initializes the editor. */
export function start() {
  rememberChoice(level);
  history = JSON.parse(recall("history") ?? "[]");
  showHistory();
  text.value = recall("statements", "sessionStorage") ?? history[0] ?? "";
  parameters.value = recall("parameters", "sessionStorage") ?? "";
  colour();
  window.addEventListener("pagehide", () => {
    remember("statements", text.value, "sessionStorage");
    remember("parameters", parameters.value, "sessionStorage");
  });
  text.addEventListener("input", colour);
  names.start();
  transactionBar.start(endTransaction);
  text.addEventListener("scroll", () => colours.scrollTo(text.scrollLeft, text.scrollTop));
  text.addEventListener("keydown", (event) => {
    if (event.key !== "Enter" || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    if (!event.repeat) run(false);
  });
  byId("editor", HTMLFormElement).addEventListener("submit", (event) => {
    event.preventDefault();
    run(false);
  });
  byId("run", HTMLButtonElement).addEventListener("click", (event) => {
    // A write may complete before the second click of a double click.
    if (event.detail > 1) event.preventDefault();
  });
  byId("plan", HTMLButtonElement).addEventListener("click", () => run(true));
  byId("forget", HTMLButtonElement).addEventListener("click", () => {
    history = [];
    remember("history", "[]");
    showHistory();
  });
}

/** Highlights the script. The transparent text area lies over the highlighted copy. */
function colour() {
  const parts =
    text.value.length > LONG
      ? [text.value]
      : tokens(text.value).map(({ text, kind }) => make("span", { className: kind }, text));
  // The line feed keeps an empty last line as high as it is in the text.
  colours.replaceChildren(...parts, "\n");
}

/**
 * Runs the selected text, or all of it.
 * @param {boolean} isPlan whether to show the query plans instead of running the statements
 */
async function run(isPlan) {
  const script = text.value;
  const selected = script.slice(text.selectionStart, text.selectionEnd);
  const [source, offset] = selected.trim() === "" ? [script, 0] : [selected, text.selectionStart];
  const statements = split(source);
  if (statements.length === 0) return;
  await exclusively(async (signal) => {
    const values = parameters.value.trim() === "" ? undefined : bound(parameters.value);
    if (values !== undefined && statements.length > 1) {
      throw new Error("Parameters are for one statement. Select the one to run.");
    }
    if (!isPlan && !(await confirmDangers(statements))) return;
    results.replaceChildren(hint("Running …"));
    const options = { values, level: level.value, signal };
    const report = await (isPlan ? showPlans : showResults)(statements, options).catch((cause) => {
      results.replaceChildren(problem(cause));
      return { results: [], cause };
    });
    keep(script);
    if (/\b(create|drop|alter|commit|end|release)\b/i.test(source)) names.load();

    const found = await findError(statements, report);
    if (found === undefined) return;
    const { index, place } = found;
    const start = offset + startsOf(statements, source)[index];
    const position = pointer(script, start + place.start, start + place.end);
    // A refused statement has no result of its own.
    if (index < report.results.length) results.querySelectorAll(".result")[index].append(position);
    else results.firstElementChild?.after(position);
  });
}

/**
 * Finds the index of the first statement that failed or was refused, and the place of the error in it.
 * @param {string[]} statements
 * @param {Report} report
 */
async function findError(statements, { results, cause }) {
  const index = results.findIndex(({ result }) => result.error !== undefined);
  if (index !== -1) {
    const place = await locate(statements[index], results[index].result.error ?? "");
    return place && { index, place };
  }
  if (!(cause instanceof Error)) return undefined;
  const found = await locateAmong(statements.slice(results.length), cause.message);
  return found && { index: results.length + found.index, place: found.place };
}

/**
 * Does the work of a run, unless another is in progress. The Stop button aborts its signal.
 * @param {(signal: AbortSignal) => Promise<void>} work
 */
async function exclusively(work) {
  if (!stop.disabled) return;
  const abort = new AbortController();
  stop.onclick = () => abort.abort();
  stop.disabled = false;
  transactionBar.show(true);
  try {
    await work(abort.signal);
  } catch (error) {
    results.replaceChildren(problem(error));
  } finally {
    stop.disabled = true;
    transactionBar.show(false);
  }
}

/**
 * Commits or rolls back, from any view.
 * @param {string} statement
 */
async function endTransaction(statement) {
  await exclusively(async (signal) => {
    await showResults([statement], { level: level.value, signal });
  });
  if (results.querySelector(".problem") !== null) location.hash = "#sql";
  // The current view may show rows that have just changed.
  else window.dispatchEvent(new Event("hashchange"));
}

/**
 * Asks before statements that destroy data.
 * @param {string[]} statements
 */
async function confirmDangers(statements) {
  const dangers = statements.flatMap((statement) => {
    const effect = danger(statement);
    return effect === undefined ? [] : [`${title(statement)}\n${effect}.`];
  });
  const more = dangers.length > LISTED ? [`… and ${dangers.length - LISTED} more.`] : [];
  return dangers.length === 0 || ask([...dangers.slice(0, LISTED), ...more].join("\n\n"));
}

/**
 * Runs statements, and shows their results.
 * @param {string[]} statements
 * @param {session.Options} options
 */
async function showResults(statements, options) {
  const isOpen = session.transaction.state !== "none";
  // A transaction must be able to end even if the node cannot review anything.
  const isEnd = isOpen && statements.length === 1 && /^(commit|end|rollback)\b/.test(keywords(statements[0]));
  const earlier = isOpen ? ["BEGIN", ...session.transaction.definitions] : [];
  const keys = isEnd ? {} : await review([...earlier, ...statements], options.signal);
  const sendBatch = (/** @type {string[]} */ batch, /** @type {boolean} */ isTransaction) =>
    sendAfter(keys.pragma, withValues(batch, options), (all) => send(all, isTransaction, options));

  // A cluster that does not know the PRAGMA for drops must say so before the first statement runs.
  if (keys.pragma?.endsWith("DROP") && !isOpen) await sendBatch(["SAVEPOINT rq_console"], true);
  const report = await runScript(statements, keys, transaction.checked, sendBatch, options);
  results.replaceChildren(...report.results.map(({ statement, result }) => outcome(statement, result)));
  if (report.note !== undefined) results.prepend(hint(report.note));
  if (report.failure !== undefined) results.prepend(problem(report.failure));
  return report;
}

/**
 * Shows the plans of statements. In an open transaction, they take its tables and indexes into account.
 * @param {string[]} statements
 * @param {session.Options} options
 */
async function showPlans(statements, options) {
  const explained = statements.map((statement) => `EXPLAIN QUERY PLAN ${statement}`);
  const isOpen = session.transaction.state !== "none";
  const found = isOpen ? [] : await send(withValues(explained, options), false, options);
  for (const statement of isOpen ? explained : []) found.push(await session.run(statement, options));
  results.replaceChildren(...found.map((result, at) => plan(statements[at], result)));
  return { results: found.map((result, at) => ({ statement: statements[at], result })) };
}

/**
 * The offsets of statements in the text that they were split from.
 * @param {string[]} statements
 * @param {string} source
 */
function startsOf(statements, source) {
  let end = 0;
  return statements.map((statement) => {
    end = source.indexOf(statement, end) + statement.length;
    return end - statement.length;
  });
}

/**
 * Renders the position of an error: its line with the token marked, and a button that selects the token in the editor.
 * @param {string} script
 * @param {number} start
 * @param {number} end
 */
function pointer(script, start, end) {
  const lines = script.slice(0, start).split("\n");
  const before = lines[lines.length - 1];
  const [after] = beginning(script.slice(end), CONTEXT).split("\n");
  const select = () => {
    text.focus();
    text.setSelectionRange(start, end);
  };
  const token = make("mark", {}, beginning(script.slice(start, end), CONTEXT));
  return make(
    "div",
    { className: "bar position" },
    button(`Line ${lines.length}, column ${[...before].length + 1}`, select, { title: "Select it in the editor" }),
    make("code", {}, before.slice(characterStart(before, before.length - CONTEXT)).trimStart(), token, after),
  );
}

/**
 * Adds the parameters, which are for a single statement.
 * @param {string[]} statements
 * @param {session.Options} options
 * @returns {(string | Value[])[]}
 */
function withValues(statements, { values }) {
  return values === undefined ? statements : [[statements[0], ...values]];
}

/**
 * Sends statements in one request.
 * @param {(string | Value[])[]} statements
 * @param {boolean} isTransaction
 * @param {session.Options} options
 * @returns {Promise<Result[]>}
 */
async function send(statements, isTransaction, { level, signal }) {
  const options = {
    method: "POST",
    body: JSON.stringify(statements),
    headers: { "Content-Type": "application/json" },
    signal,
  };
  const query = `?exact&tagged_text&timings&level=${level}${isTransaction ? "&transaction" : ""}`;
  let body;
  let isReadOnly = false;
  try {
    const response = await call(`db/request${query}`, options).catch((error) => {
      // A read-only user needs the read-only endpoint.
      isReadOnly = error instanceof Failure && error.status === 401;
      if (isReadOnly) return call(`db/query${query}`, options);
      throw error;
    });
    body = await response.text();
  } catch (error) {
    if (error instanceof Failure && !error.isLost) throw error;
    let cause = signal?.aborted ? "Stopped waiting. A read is cancelled, but" : "The node is unreachable, and";
    if (error instanceof Failure && error.status !== 0) cause = `${sentence(error.message)} However,`;
    throw new Error(`${cause} a write may still be done: check before you run it again, at level strong.`);
  }
  const { results, error } = parse(body);
  if (error !== undefined) throw new Error(error);
  const isDenied = (/** @type {Result} */ { error }) =>
    isReadOnly && /attempt to change database|"EXCEPT"/.test(error ?? "");
  return results.map((/** @type {Result} */ result) =>
    isDenied(result) ? { error: "Permission denied. Writing needs the permission execute." } : result,
  );
}

/**
 * Parses the parameters of a statement: an array, or an object with named values.
 * @param {string} json
 * @returns {Value[]}
 */
function bound(json) {
  try {
    return [parse(json)].flat();
  } catch {
    throw new Error('The parameters are not valid JSON. Write them like [1, "Ada"] or {"name": "Ada"}.');
  }
}

/**
 * Puts a script at the top of the history.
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
  list.replaceChildren(...history.map((ran) => make("li", {}, button(ran, again(ran)))));
}
