// Runs a SQL script as `sqlite3 -bail` does: in order, up to the first error, and never committing part of a transaction.
//
// A script that ends every transaction that it begins needs no session. The node divides it into requests, with the code
// of `rqsh`: a single statement, or a whole transaction, which concurrent writes cannot abort. Every request repeats
// the script's settings so far. Any other script runs in the session, statement by statement.

import { lacksParent } from "./foreign-keys.js";
import { plural, sentence } from "./format.js";
import * as session from "./session.js";
import { keywords, verb } from "./statements.js";

/** @import { Batch, Review } from "./foreign-keys.js" */
/** @import { Result } from "./values.js" */

/**
 * What a script did.
 * @typedef {object} Report
 * @property {{statement: string, result: Result}[]} results
 * @property {string} [failure] why the script stopped, and what became of its changes
 * @property {unknown} [cause] the error of the request for the statements after `results`, if that failed as a whole
 * @property {string} [note]
 */

/** @typedef {(statements: string[], isTransaction: boolean) => Promise<Result[]>} Send */

/** Makes the node look for orphans at the end of a transaction, instead of after each statement. */
const DEFER_ORPHAN_CHECK = "PRAGMA defer_orphan_check = ON";

/** Makes the node check deferred foreign keys wherever the script would commit on its own. */
const CHECK_EACH_COMMIT = "PRAGMA check_each_commit = ON";

/**
 * Runs a script.
 * @param {string[]} script
 * @param {Review} review
 * @param {boolean} isAtomic whether the whole script is one transaction
 * @param {Send} send
 * @param {session.Options} options for the session
 * @returns {Promise<Report>}
 */
export async function runScript(script, review, isAtomic, send, options) {
  if (session.transaction.state !== "none" || (review.isClosed === false && !isAtomic)) {
    if (review.obstacle) {
      throw new Error(
        `Not run: some statements must form one transaction, because ${review.obstacle}. ` +
          "Run them on their own while no transaction is open, or all within one transaction.",
      );
    }
    return runInSession(script, { ...options, pragma: review.session });
  }
  if (review.settings?.length === script.length) {
    throw new Error("Not run: a setting lasts only for its request. Run it together with the statements that need it.");
  }
  if (isAtomic) {
    const whole = { first: 0, end: script.length, limit: script.length };
    return runBatches(script, { ...review, batches: [whole], replacements: {} }, true, send);
  }
  return runBatches(script, review, false, send);
}

/**
 * Runs a script without a session.
 * @param {string[]} script
 * @param {Review} review
 * @param {boolean} isAtomic
 * @param {Send} send
 * @returns {Promise<Report>}
 */
async function runBatches(script, review, isAtomic, send) {
  /** @type {Report["results"]} */
  const results = [];
  /** @type {string[]} */
  let settings = [];
  /** @type {string | undefined} */
  let note;
  /** @type {(extra: string[]) => Send} */
  const sendAfterSettings = (extra) => async (statements, isTransaction) =>
    (await send([...settings, ...extra, ...statements], isTransaction)).slice(settings.length + extra.length);

  /** @type {Batch[]} */
  const batches = review.batches ?? script.map((_, first) => ({ first, end: first + 1, limit: first + 1 }));
  for (let batch of batches) {
    // An earlier batch has grown to include this one.
    if (batch.first < results.length) continue;

    let found;
    try {
      const hasOwnChoice = settings.some((setting) => /\bforeign_keys\b/i.test(setting));
      const checks = batch.reason && hasOwnChoice ? [CHECK_EACH_COMMIT] : [];
      found = await sendBatch(script, batch, review, isAtomic, sendAfterSettings(checks));

      // The missing parent may follow, so the rest of the script gets one chance as a whole.
      if (found.some((result) => lacksParent(review.pragma, result)) && batch.limit - batch.first > 1) {
        const rest = { ...batch, end: batch.limit, reason: "a row precedes its parent" };
        const again = await sendBatch(script, rest, review, true, sendAfterSettings([DEFER_ORPHAN_CHECK]));
        if (!again.some(isFailure)) [batch, found] = [rest, again];
      }
    } catch (error) {
      if (batch.first === 0) throw error;
      return { results, note, cause: error, failure: describeStop(script, batch.first + 1, error, results.length) };
    }
    if (batch.reason && !isAtomic) note = `Some statements were run as one transaction, because ${batch.reason}.`;
    settings = settingsAfter(script, batch, review, settings);
    results.push(...found.map((result, at) => ({ statement: script[batch.first + at], result })));

    const failed = found.findIndex(isFailure);
    if (failed === -1) continue;
    if (script.length === 1 && !isAtomic) return { results, failure: partialCommit(found[failed]) || undefined };
    let fate = batch.end - batch.first === 1 ? partialCommit(found[failed]) : "Its transaction was rolled back.";
    if (batch.reason) fate = `It was rolled back with all from statement ${batch.first + 1} on.`;
    if (isAtomic) fate = "Nothing was changed: the transaction was rolled back.";
    return { results, note, failure: describeFailure(script, batch.first + failed + 1, fate, batch.first) };
  }
  return { results, note };
}

/**
 * The settings that later requests must repeat.
 * @param {string[]} script
 * @param {Batch} batch
 * @param {Review} review
 * @param {string[]} earlier
 */
function settingsAfter(script, { first, end }, { settings = [], replacements = {} }, earlier) {
  const own = settings.filter((at) => at >= first && at < end && !(at in replacements)).map((at) => script[at]);
  if (own.length === end - first) return [...earlier, ...own];
  // This setting ends with the next transaction.
  return [...earlier, ...own].filter((it) => !keywords(it).includes("defer_foreign_keys"));
}

/**
 * Runs a script in the session, which is kept only if a transaction stays open.
 * @param {string[]} statements
 * @param {session.Options} options
 * @returns {Promise<Report>}
 */
async function runInSession(statements, options) {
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
      const fate = wasOpen ? fateOfTransaction(result) : partialCommit(result);
      if (statements.length === 1) return { results, failure: fate || undefined };
      return { results, failure: describeFailure(statements, results.length, fate, committed) };
    }
    return { results };
  } catch (error) {
    if (results.length === 0) throw error;
    return { results, cause: error, failure: describeStop(statements, results.length + 1, error, committed) };
  } finally {
    if (transaction.state === "none") session.close();
  }
}

/**
 * Says what became of the session's transaction when a statement failed in it.
 * @param {Result} result
 */
function fateOfTransaction({ error = "", changes_kept }) {
  const { state } = session.transaction;
  if (state === "none") return error.includes("outcome unknown") ? "" : "The transaction was rolled back.";
  if (state !== "open") return "";
  return changes_kept
    ? "The transaction is still open, and includes the changes that the statement made before its error."
    : "The transaction is still open.";
}

/**
 * Says that a statement outside of a transaction has committed changes although it failed, if it has.
 * @param {Result} result
 */
function partialCommit({ changes_kept }) {
  return changes_kept ? "The changes that the statement made before its error were committed." : "";
}

/**
 * Says which statement failed, and what became of the others.
 * @param {string[]} script
 * @param {number} position of the statement, from 1
 * @param {string} fate of its transaction
 * @param {number} committed how many statements are in effect
 */
function describeFailure(script, position, fate, committed) {
  const total = script.length;
  const rest = position === total ? "" : `${plural(total - position, "statement was", "statements were")} not run.`;
  const parts = [`Statement ${position} of ${total} failed.`, fate, rest, kept(script.slice(0, committed))];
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
  return `Stopped at statement ${position} of ${script.length}. ${sentence(cause)} ${kept(script.slice(0, committed))}`.trim();
}

/**
 * Sends a batch, and returns one result for each statement that was run.
 * @param {string[]} script
 * @param {Batch} batch
 * @param {Review} review
 * @param {boolean} isAtomic whether even a single statement is sent as a transaction
 * @param {Send} send
 * @returns {Promise<Result[]>}
 */
async function sendBatch(script, { first, end, reason }, { settings = [], replacements = {} }, isAtomic, send) {
  const statements = script.slice(first, end);
  const texts = statements.map((statement, at) => replacements[first + at] ?? statement);
  if (statements.length === 1) {
    // The node accepts a setting on its own, and checks a drop, only in a transactional request.
    return send(texts, isAtomic || settings.includes(first) || keywords(statements[0]).startsWith("drop table "));
  }
  if (reason || !isBlock(statements)) return send(texts, true);

  // Without savepoints, a user who may only read can run the transaction too.
  const body = texts.slice(1, -1);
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
  return error !== undefined && !/^(result too large|done, but its result is left out)/.test(error);
}

/**
 * Says that the statements before a failure remain in effect, unless they cannot have committed anything.
 * @param {string[]} statements
 */
function kept(statements) {
  const { length } = statements;
  if (!mayHaveCommitted(statements)) return "";
  return `Changes committed by the first ${length === 1 ? "statement" : `${length} statements`} remain.`;
}

/**
 * Whether statements that have succeeded may have committed a change.
 * @param {string[]} statements
 */
function mayHaveCommitted(statements) {
  let hasChanged = false;
  /** @type {boolean | undefined} The value of `hasChanged` at BEGIN, while that transaction is open. */
  let atBegin;
  for (const statement of statements) {
    const words = keywords(statement);
    if (/^begin\b/.test(words)) {
      atBegin = hasChanged;
    } else if (/^rollback( transaction)?$/.test(words)) {
      hasChanged = atBegin ?? hasChanged;
      atBegin = undefined;
    } else if (/^(commit|end|release)\b/.test(words)) {
      // The transaction may be that of an earlier run.
      hasChanged ||= atBegin === undefined;
      if (!words.startsWith("release")) atBegin = undefined;
    } else if (/^pragma\b/.test(words)) {
      hasChanged ||= /\b(user_version|application_id) [=(]/.test(words);
    } else {
      hasChanged ||= !/^(select|values|explain|savepoint|rollback)$/.test(verb(statement));
    }
  }
  return hasChanged;
}
