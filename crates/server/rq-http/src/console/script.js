// Runs a SQL script as `sqlite3 -bail` does: in order, up to the first error, and never committing part of a transaction.
//
// A script that ends every transaction that it begins usually needs no session. Each of its statements is a request, and
// each BEGIN … COMMIT block is one transactional request, which concurrent writes cannot abort. Every request repeats
// the script's settings so far. Any other script runs in the session, statement by statement.

import { plural } from "./format.js";
import * as session from "./session.js";
import { keywords, unquoted } from "./statements.js";

/** @import { Result } from "./values.js" */

/**
 * The statements of one request.
 * @typedef {object} Batch
 * @property {number} first the index in the script of its first statement
 * @property {string[]} statements
 * @property {"single" | "setting" | "commit" | "rollback"} kind a statement, a PRAGMA, or a transaction with this end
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
const TEMPORARY = /^create temp(orary)? |^create [^(]*\btemp \. /;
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
  if (isAtomic && !statements.every((statement) => SETTING.test(keywords(statement)))) {
    return runBatches([{ first: 0, statements, kind: "commit" }], statements.length, true, send);
  }

  const { batches, isClosed, needs } = plan(statements);
  if (!isClosed) return runInSession(statements, options);
  if (needs === "transaction") return runAsOneTransaction(statements, send);
  if (needs === "session") return runInSession(statements, options, true);
  return runBatches(batches, statements.length, false, send);
}

/**
 * Runs a script whose temporary objects must outlast its transactions, which therefore become savepoints.
 * @param {string[]} statements
 * @param {Send} send
 * @returns {Promise<Report>}
 */
async function runAsOneTransaction(statements, send) {
  const note = "Temporary objects last for one transaction, so the script is run as one.";
  const words = statements.map(keywords);
  const others = words.flatMap((it, at) => (SETTING.test(it) ? [] : [at]));
  if (words.slice(others[0], others.at(-1)).some((it) => /^pragma (\w+ \. )?foreign_keys [=(]/.test(it))) {
    throw new Error(`Not run. ${note} PRAGMA foreign_keys has no effect within it: put it first.`);
  }

  const nested = words.map((it, at) => {
    if (TRANSACTION_START.test(it)) return "SAVEPOINT rq_console";
    if (!TRANSACTION_END.test(it)) return statements[at];
    return it.startsWith("rollback") ? "ROLLBACK TO rq_console" : "RELEASE rq_console";
  });
  const report = await runBatches([{ first: 0, statements: nested, kind: "commit" }], statements.length, true, send);
  const results = report.results.map(({ result }, at) => ({ statement: statements[at] ?? "COMMIT", result }));
  return { ...report, results, note };
}

/**
 * Runs a script without a session.
 * @param {Batch[]} batches
 * @param {number} total the number of statements
 * @param {boolean} isAtomic
 * @param {Send} send
 * @returns {Promise<Report>}
 */
async function runBatches(batches, total, isAtomic, send) {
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
      return { results, failure: describeStop(batch.first + 1, total, error, results.length) };
    }
    settings = settingsAfter(batch, settings);
    const earlier = [...results];
    results.push(...found.map((result, at) => ({ statement: batch.statements[at] ?? "COMMIT", result })));
    const failed = found.findIndex(isFailure);
    if (failed === -1) continue;
    if (total === 1 && !isAtomic) return { results };
    const number = Math.min(total, batch.first + failed + 1);
    const undone = isAtomic
      ? "Nothing was changed: the transaction was rolled back."
      : batch.kind === "single" || batch.kind === "setting"
        ? ""
        : "Its transaction was rolled back.";
    return { results, failure: describeFailure(number, total, undone, earlier.length) };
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
      if (rollsBack && transaction.state !== "none") await session.run("ROLLBACK", options);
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
 * Divides a script into requests. Tells whether it ends all its transactions, and whether its statements share state
 * that needs a session, or one transaction.
 * @param {string[]} statements
 */
function plan(statements) {
  /** @type {Batch[]} */
  const batches = [];
  /** @type {Batch | undefined} */
  let open;
  /** @type {string | undefined} A savepoint outside of BEGIN, which starts a transaction too. */
  let savepoint;
  /** @type {"session" | "transaction" | undefined} */
  let needs;
  let hasInserted = false;
  // The node refuses a request that consists of settings that it would forget.
  const usesSettings = statements.some((statement) => !SETTING.test(keywords(statement)));

  for (const [first, statement] of statements.entries()) {
    const words = keywords(statement);
    const [, verb, name] = /^(savepoint|release)(?: savepoint)? (.+)$/.exec(words) ?? [];
    if (verb === "savepoint" && open === undefined) savepoint ??= unquoted(name);

    const readsCounter = COUNTER.test(words) && !words.startsWith("create ");
    if (savepoint !== undefined) needs ??= "session";
    if (readsCounter && first > 0 && (!hasInserted || words.includes("total_changes ("))) needs ??= "session";
    if (TEMPORARY.test(words) && statements.length > 1) needs = "transaction";
    hasInserted =
      open !== undefined && !TRANSACTION_END.test(words) && (hasInserted || /^(insert|replace) /.test(words));

    if (TRANSACTION_END.test(words) || (verb === "release" && unquoted(name) === savepoint)) savepoint = undefined;
    if (open !== undefined) {
      open.statements.push(statement);
      if (!TRANSACTION_END.test(words)) continue;
      open.kind = words.startsWith("rollback") ? "rollback" : "commit";
      open = undefined;
    } else {
      const kind = usesSettings && SETTING.test(words) ? "setting" : "single";
      const batch = /** @type {Batch} */ ({ first, statements: [statement], kind });
      batches.push(batch);
      if (TRANSACTION_START.test(words)) open = batch;
    }
  }
  return { batches, isClosed: open === undefined && savepoint === undefined, needs };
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
