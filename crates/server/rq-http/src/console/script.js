// Runs a SQL script as `sqlite3 -bail` does: in order, up to the first error, and never committing part of a transaction.
//
// A script that ends every transaction that it begins needs no session. Each of its statements is a request, and each
// BEGIN … COMMIT block is one transactional request, which concurrent writes cannot abort. Any other script runs in the
// session, statement by statement.

import { plural } from "./format.js";
import * as session from "./session.js";
import { keywords, unquoted } from "./statements.js";

/** @import { Result } from "./values.js" */

/**
 * The statements of one request.
 * @typedef {object} Batch
 * @property {number} first the index in the script of its first statement
 * @property {string[]} statements
 * @property {"single" | "commit" | "rollback" | "script"} kind a statement, a transaction with this end, or a whole script
 */

/**
 * What a script did.
 * @typedef {object} Report
 * @property {{statement: string, result: Result}[]} results
 * @property {string} [failure] why the script stopped, and what became of its changes
 * @property {string} [note]
 */

/** @typedef {(statements: string[], isTransaction: boolean) => Promise<Result[]>} Send */

/** Statements and functions whose effect or result depends on the earlier statements of the same request. */
const SHARED_STATE =
  /^create temp(orary)? |^create [^(]*\btemp \. |^pragma (\w+ \. )?\w+ =|^pragma (foreign_keys|defer_foreign_keys|recursive_triggers|case_sensitive_like|legacy_alter_table|ignore_check_constraints|writable_schema|query_only|reverse_unordered_selects) \(|\b(last_insert_rowid|changes|total_changes) \(/;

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
  const batches = session.transaction.state === "none" ? plan(statements, isAtomic) : undefined;
  if (batches === undefined) return runInSession(statements, options);
  /** @type {Report["results"]} */
  const results = [];
  const total = statements.length;
  for (const batch of batches) {
    let found;
    try {
      found = await sendBatch(batch, send);
    } catch (error) {
      if (batch.first === 0) throw error;
      return { results, failure: describeStop(batch.first + 1, total, error, results.length) };
    }
    if (batch.kind === "script") return scriptReport(statements, found[0]);
    const earlier = [...results];
    results.push(...found.map((result, at) => ({ statement: batch.statements[at] ?? "COMMIT", result })));
    const failed = found.findIndex(isFailure);
    if (failed === -1) continue;
    if (total === 1 && !isAtomic) return { results };
    const number = Math.min(total, batch.first + failed + 1);
    const undone = isAtomic
      ? "Nothing was changed: the transaction was rolled back."
      : batch.kind === "single"
        ? ""
        : "Its transaction was rolled back.";
    return { results, failure: describeFailure(number, total, undone, earlier.length) };
  }
  return { results };
}

/**
 * Runs a script in the session, which is kept only if a transaction stays open. An error does not end the transaction.
 * @param {string[]} statements
 * @param {session.Options} options
 * @returns {Promise<Report>}
 */
async function runInSession(statements, options) {
  /** @type {Report["results"]} */
  const results = [];
  const { transaction } = session;
  const total = statements.length;
  let committed = 0;
  try {
    for (const statement of statements) {
      const wasOpen = transaction.state !== "none";
      const result = await session.run(statement, options);
      results.push({ statement, result });
      if (result.error === undefined) {
        if (transaction.state === "none") committed = results.length;
        continue;
      }
      let fate = transaction.state === "open" ? "The transaction is still open." : "";
      if (wasOpen && transaction.state === "none" && !result.error.includes("outcome unknown")) {
        fate = "The transaction was rolled back.";
      }
      return {
        results,
        failure: total === 1 ? fate || undefined : describeFailure(results.length, total, fate, committed),
      };
    }
    return { results };
  } catch (error) {
    if (results.length === 0) throw error;
    return { results, failure: describeStop(results.length + 1, total, error, committed) };
  } finally {
    if (transaction.state === "none") session.close();
  }
}

/**
 * Says which statement failed, and what became of the others.
 * @param {number} number of the statement, from 1
 * @param {number} total
 * @param {string} fate of its transaction
 * @param {number} committed how many statements are in effect
 */
function describeFailure(number, total, fate, committed) {
  const rest = number === total ? "" : `${plural(total - number, "statement was", "statements were")} not run.`;
  return [`Statement ${number} of ${total} failed.`, fate, rest, kept(committed)].filter(Boolean).join(" ");
}

/**
 * Says at which statement a request failed.
 * @param {number} number of the statement, from 1
 * @param {number} total
 * @param {unknown} error
 * @param {number} committed how many statements are in effect
 */
function describeStop(number, total, error, committed) {
  const cause = error instanceof Error ? error.message : String(error);
  return `Stopped at statement ${number} of ${total}. ${cause} ${kept(committed)}`;
}

/**
 * Divides a script into requests.
 * @param {string[]} statements
 * @param {boolean} isAtomic
 * @returns {Batch[] | undefined} nothing if the script leaves a transaction open
 */
function plan(statements, isAtomic) {
  if (isAtomic) return [{ first: 0, statements, kind: "commit" }];
  /** @type {Batch[]} */
  const batches = [];
  /** @type {Batch | undefined} */
  let open;
  /** @type {string | undefined} A savepoint outside of BEGIN, which starts a transaction too. */
  let savepoint;
  let sharesState = false;
  for (const [first, statement] of statements.entries()) {
    const words = keywords(statement);
    sharesState ||= statements.length > 1 && SHARED_STATE.test(words);
    const [, verb, name] = /^(savepoint|release)(?: savepoint)? (.+)$/.exec(words) ?? [];
    if (verb === "savepoint" && open === undefined) savepoint ??= unquoted(name);
    sharesState ||= savepoint !== undefined;
    if (TRANSACTION_END.test(words) || (verb === "release" && unquoted(name) === savepoint)) {
      savepoint = undefined;
    }
    if (open !== undefined) {
      open.statements.push(statement);
      if (!TRANSACTION_END.test(words)) continue;
      open.kind = words.startsWith("rollback") ? "rollback" : "commit";
      open = undefined;
    } else {
      const batch = /** @type {Batch} */ ({ first, statements: [statement], kind: "single" });
      batches.push(batch);
      if (/^begin( deferred| immediate| exclusive| concurrent)?( transaction( \S+)?)?$/.test(words)) open = batch;
    }
  }
  if (open !== undefined || savepoint !== undefined) return undefined;
  return sharesState ? [{ first: 0, statements, kind: "script" }] : batches;
}

/**
 * Sends a batch, and returns one result for each statement that was run.
 * @param {Batch} batch
 * @param {Send} send
 * @returns {Promise<Result[]>}
 */
async function sendBatch({ statements, kind }, send) {
  if (kind === "single") return send(statements, false);
  // One string stops at its first error. The empty transaction makes the node treat it as a write, whatever comes first.
  if (kind === "script") return send([["BEGIN", "COMMIT", ...statements].join("\n;")], false);
  if (kind === "rollback") {
    return send(["SAVEPOINT rq_console", ...statements.slice(1, -1), "ROLLBACK TO rq_console"], true);
  }
  if (!isBlock(statements)) return send(statements, true);
  const body = statements.slice(1, -1);
  const results = body.length === 0 ? [] : await send(body, true);
  return results.some(isFailure) ? [{}, ...results] : [{}, ...results, {}];
}

/**
 * Whether the statements start with BEGIN and end with COMMIT.
 * @param {string[]} statements
 */
function isBlock(statements) {
  return /^begin\b/.test(keywords(statements[0])) && /^(commit|end)\b/.test(keywords(statements.at(-1) ?? ""));
}

/**
 * The report on a script that was sent as one string, which has only one result.
 * @param {string[]} statements
 * @param {Result} result
 * @returns {Report}
 */
function scriptReport(statements, result) {
  if (isFailure(result)) {
    const failure =
      "The script stopped at its first error, and an open transaction was rolled back. " +
      "Changes committed before the error remain.";
    return { results: [{ statement: statements.join(";\n"), result }], failure };
  }
  const note =
    "All statements were run. They share temporary tables, settings or counters, so they ran as one request, " +
    "which returns only its last result.";
  return { results: [{ statement: statements.at(-1) ?? "", result }], note };
}

/**
 * Whether a statement failed. One whose result is too large to be sent has still had its effect.
 * @param {Result} result
 */
function isFailure({ error }) {
  return error !== undefined && !error.startsWith("result too large");
}

/**
 * Says what became of the statements before a failure.
 * @param {number} length their number
 */
function kept(length) {
  if (length === 0) return "";
  return `Changes committed by the first ${length === 1 ? "statement" : `${length} statements`} remain.`;
}
