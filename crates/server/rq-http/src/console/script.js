// Runs a SQL script as `sqlite3 -bail` does: in order, up to the first error, and never committing part of a transaction.
//
// A script that ends every transaction that it begins usually needs no session. Each of its statements is a request, and
// each BEGIN … COMMIT block is one transactional request, which concurrent writes cannot abort. Every request repeats
// the script's settings so far. Any other script runs in the session, statement by statement.

import { isAdded } from "./foreign-keys.js";
import { plural } from "./format.js";
import * as session from "./session.js";
import { keywords, unquoted } from "./statements.js";

/** @import { Result } from "./values.js" */

/**
 * The statements of one request.
 * @typedef {object} Batch
 * @property {number} first the index in the script of its first statement
 * @property {string[]} statements
 * @property {"single" | "setting" | "commit" | "rollback" | "merged"} kind a statement, a PRAGMA, a transaction with this
 *   end, or several of those as one transaction
 */

/**
 * What a script did.
 * @typedef {object} Report
 * @property {{statement: string, result: Result}[]} results
 * @property {string} [failure] why the script stopped, and what became of its changes
 * @property {string} [note]
 */

/** @typedef {(statements: string[], isTransaction: boolean) => Promise<Result[]>} Send */

/** A PRAGMA that lasts for its request. */
const SETTING =
  /^pragma (\w+ \. )?(foreign_keys|defer_foreign_keys|recursive_triggers|case_sensitive_like|legacy_alter_table|ignore_check_constraints|writable_schema|reverse_unordered_selects|automatic_index|analysis_limit|(full|short)_column_names) [=(]/;
/** Captures the kind and the name of a temporary object. */
const TEMPORARY =
  /^create (?=temp(?:orary)? |[^(]*\btemp \. ).*?\b(table|view|trigger|index) (?:if not exists )?(?:temp \. )?(\S+)/;
/** A function whose result depends on the earlier statements of the same request. */
const COUNTER = /\b(last_insert_rowid|changes|total_changes) \(/;

const TRANSACTION_START = /^begin( deferred| immediate| exclusive| concurrent)?( transaction( \S+)?)?$/;
const TRANSACTION_END = /^(commit|end|rollback)( transaction( \S+)?)?$/;

/**
 * Runs a script.
 * @param {string[]} statements
 * @param {boolean} isAtomic whether the whole script is one transaction
 * @param {Send} send
 * @param {session.Options} options for the session
 * @returns {Promise<Report>}
 */
export async function runScript(statements, isAtomic, send, options) {
  if (session.transaction.state !== "none") return runInSession(statements, options);
  if (statements.every((statement) => SETTING.test(keywords(statement)))) {
    throw new Error("Not run: a setting lasts only for its request. Run it together with the statements that need it.");
  }
  if (isAtomic) return runBatches([{ first: 0, statements, kind: "commit" }], statements, true, send);

  const { batches, isClosed, needsSession } = plan(statements);
  if (!isClosed) return runInSession(statements, options);
  const merged = mergeForTemporaryObjects(batches, needsSession);
  if (merged !== undefined) {
    const note = "Temporary objects last for one transaction, so the statements that use them are run as one.";
    return { ...(await runBatches(merged, statements, false, send)), note };
  }
  return needsSession ? runInSession(statements, options, true) : runBatches(batches, statements, false, send);
}

/**
 * Joins the batches from the one that creates a temporary object to the last one that may use it.
 * @param {Batch[]} batches
 * @param {boolean} sharesMore whether the statements also share other state, so that all must be joined
 * @returns {Batch[] | undefined} nothing if each object is used only in its own transaction
 */
function mergeForTemporaryObjects(batches, sharesMore) {
  const words = batches.map(({ statements }) => statements.map(keywords));
  const objects = words.flat().flatMap((it) => (TEMPORARY.test(it) ? [TEMPORARY.exec(it) ?? []] : []));
  if (objects.length === 0) return undefined;
  const names = new Set(objects.map(([, , name]) => unquoted(name)));
  const isImplicit = sharesMore || objects.some(([, kind]) => kind === "trigger");
  const mayUse = (/** @type {string} */ it) =>
    isImplicit ? !/^(pragma|vacuum)\b/.test(it) : it.split(" ").some((word) => names.has(unquoted(word)));

  const start = words.findIndex((all) => all.some((it) => (sharesMore ? mayUse(it) : TEMPORARY.test(it))));
  const end = words.findLastIndex((all) => all.some((it) => TEMPORARY.test(it) || mayUse(it))) + 1;
  if (end - start === 1) return undefined;
  const statements = batches.slice(start, end).flatMap((batch) => batch.statements);
  return batches.toSpliced(start, end - start, { first: batches[start].first, statements, kind: "merged" });
}

/**
 * Runs a script without a session.
 * @param {Batch[]} batches
 * @param {string[]} script
 * @param {boolean} isAtomic
 * @param {Send} send
 * @returns {Promise<Report>}
 */
async function runBatches(batches, script, isAtomic, send) {
  /** @type {Report["results"]} */
  const results = [];
  /** @type {string[]} */
  let settings = [];
  /** @type {Send} */
  const sendWithSettings = async (statements, isTransaction) =>
    (await send([...settings, ...statements], isTransaction)).slice(settings.length);

  for (const batch of batches) {
    let found;
    try {
      found = await sendBatch(batch, sendWithSettings);
    } catch (error) {
      if (batch.first === 0) throw error;
      return { results, failure: describeStop(script, batch.first + 1, error, results.length) };
    }
    settings = settingsAfter(batch, settings);
    const earlier = [...results];
    results.push(...found.map((result, at) => ({ statement: batch.statements[at] ?? "COMMIT", result })));
    const failed = found.findIndex(isFailure);
    if (failed === -1) continue;
    if (script.length === 1 && !isAtomic) return { results };
    let fate = batch.kind === "single" || batch.kind === "setting" ? "" : "Its transaction was rolled back.";
    if (batch.kind === "merged")
      fate = `It was rolled back with all from statement ${count(script, batch.first + 1)} on.`;
    if (isAtomic) fate = "Nothing was changed: the transaction was rolled back.";
    return { results, failure: describeFailure(script, batch.first + failed + 1, fate, earlier.length) };
  }
  return { results };
}

/**
 * The settings that later requests must repeat.
 * @param {Batch} batch
 * @param {string[]} earlier
 */
function settingsAfter({ statements, kind }, earlier) {
  if (kind === "setting") return [...earlier, ...statements];
  // A transaction ends `defer_foreign_keys`, and ignores `foreign_keys`.
  const own = statements.filter((it) => SETTING.test(keywords(it)) && !keywords(it).includes("foreign_keys"));
  return [...earlier.filter((it) => !keywords(it).includes("defer_foreign_keys")), ...own];
}

/**
 * Runs a script in the session, which is kept only if a transaction stays open.
 * @param {string[]} statements
 * @param {session.Options} options
 * @param {boolean} [rollsBack] whether an error ends the transaction, because the script would have ended it
 * @returns {Promise<Report>}
 */
async function runInSession(statements, options, rollsBack = false) {
  /** @type {Report["results"]} */
  const results = [];
  const { transaction } = session;
  let committed = 0;
  try {
    for (const statement of statements) {
      const wasOpen = transaction.state !== "none";
      const result = await session.run(statement, options);
      results.push({ statement, result });
      if (result.error === undefined || (!isFailure(result) && transaction.state !== "aborted")) {
        if (transaction.state === "none" && !keywords(statement).startsWith("rollback")) committed = results.length;
        continue;
      }
      if (rollsBack && transaction.state !== "none") await session.run("ROLLBACK", options);
      let fate = transaction.state === "open" ? "The transaction is still open." : "";
      if (wasOpen && transaction.state === "none" && !result.error.includes("outcome unknown")) {
        fate = "The transaction was rolled back.";
      }
      if (statements.length === 1) return { results, failure: fate || undefined };
      return { results, failure: describeFailure(statements, results.length, fate, committed) };
    }
    return { results };
  } catch (error) {
    if (results.length === 0) throw error;
    return { results, failure: describeStop(statements, results.length + 1, error, committed) };
  } finally {
    if (transaction.state === "none") session.close();
  }
}

/**
 * How many of the first statements of a script are the user's own.
 * @param {string[]} script
 * @param {number} [length]
 */
function count(script, length) {
  return script.slice(0, length).filter((statement) => !isAdded(statement)).length;
}

/**
 * Says which statement failed, and what became of the others.
 * @param {string[]} script
 * @param {number} position of the statement, from 1
 * @param {string} fate of its transaction
 * @param {number} committed how many statements are in effect
 */
function describeFailure(script, position, fate, committed) {
  const number = count(script, position);
  const total = count(script);
  const rest = number === total ? "" : `${plural(total - number, "statement was", "statements were")} not run.`;
  const parts = [`Statement ${number} of ${total} failed.`, fate, rest, kept(count(script, committed))];
  return parts.filter(Boolean).join(" ");
}

/**
 * Says at which statement a request failed.
 * @param {string[]} script
 * @param {number} position of the statement, from 1
 * @param {unknown} error
 * @param {number} committed how many statements are in effect
 */
function describeStop(script, position, error, committed) {
  const cause = error instanceof Error ? error.message : String(error);
  const number = count(script, position - 1) + 1;
  return `Stopped at statement ${number} of ${count(script)}. ${cause} ${kept(count(script, committed))}`;
}

/**
 * Divides a script into requests. Tells whether it ends all its transactions, and whether its statements share state
 * that only a session keeps.
 * @param {string[]} statements
 */
function plan(statements) {
  /** @type {Batch[]} */
  const batches = [];
  /** @type {Batch | undefined} */
  let open;
  /** @type {string | undefined} A savepoint outside of BEGIN, which starts a transaction too. */
  let savepoint;
  let needsSession = false;
  let firstWrite = Infinity;

  for (const [first, statement] of statements.entries()) {
    const words = keywords(statement);
    const [, verb, name] = /^(savepoint|release)(?: savepoint)? (.+)$/.exec(words) ?? [];
    if (verb === "savepoint" && open === undefined) savepoint ??= unquoted(name);

    // A counter may show a write of an earlier request.
    const readsCounter = COUNTER.test(words) && !/^create (temp |temporary )?(trigger|view) /.test(words);
    needsSession ||= savepoint !== undefined || (readsCounter && firstWrite < (open?.first ?? first));
    if (/^(insert|replace|update|delete|with) /.test(words)) firstWrite = Math.min(firstWrite, first);

    if (TRANSACTION_END.test(words) || (verb === "release" && unquoted(name) === savepoint)) savepoint = undefined;
    if (open !== undefined) {
      open.statements.push(statement);
      if (!TRANSACTION_END.test(words)) continue;
      open.kind = words.startsWith("rollback") ? "rollback" : "commit";
      open = undefined;
    } else {
      const kind = SETTING.test(words) ? "setting" : "single";
      const batch = /** @type {Batch} */ ({ first, statements: [statement], kind });
      batches.push(batch);
      if (TRANSACTION_START.test(words)) open = batch;
    }
  }
  return { batches, isClosed: open === undefined && savepoint === undefined, needsSession };
}

/**
 * Sends a batch, and returns one result for each statement that was run.
 * @param {Batch} batch
 * @param {Send} send
 * @returns {Promise<Result[]>}
 */
async function sendBatch({ statements, kind }, send) {
  if (kind === "single") return send(statements, false);
  // The node accepts a setting on its own only in a transactional request.
  if (kind === "setting") return send(statements, true);
  if (kind === "merged") return send(statements.map(asSavepoint), true);
  if (kind === "rollback") {
    return send(["SAVEPOINT rq_console", ...statements.slice(1, -1), "ROLLBACK TO rq_console"], true);
  }
  if (!isBlock(statements)) return send(statements, true);
  const body = statements.slice(1, -1);
  const results = body.length === 0 ? [] : await send(body, true);
  return results.some(isFailure) ? [{}, ...results] : [{}, ...results, {}];
}

/**
 * Turns the start or the end of a transaction into that of a savepoint.
 * @param {string} statement
 */
function asSavepoint(statement) {
  const words = keywords(statement);
  if (TRANSACTION_START.test(words)) return "SAVEPOINT rq_console";
  if (!TRANSACTION_END.test(words)) return statement;
  return words.startsWith("rollback") ? "ROLLBACK TO rq_console" : "RELEASE rq_console";
}

/**
 * Whether the statements start with BEGIN and end with COMMIT.
 * @param {string[]} statements
 */
function isBlock(statements) {
  return /^begin\b/.test(keywords(statements[0])) && /^(commit|end)\b/.test(keywords(statements.at(-1) ?? ""));
}

/**
 * Whether a statement failed. One whose result is too large to be sent has still had its effect.
 * @param {Result} result
 */
function isFailure({ error }) {
  return error !== undefined && !/^(result too large|done, but its result is left out)/.test(error);
}

/**
 * Says what became of the statements before a failure.
 * @param {number} length their number
 */
function kept(length) {
  if (length === 0) return "";
  return `Changes committed by the first ${length === 1 ? "statement" : `${length} statements`} remain.`;
}
