// Enforces foreign keys as `rqsh` and `rqctl` do. The node reviews each script for that, with the code of those tools.

import { call } from "./api.js";
import { byId } from "./dom.js";
import { rememberChoice } from "./memory.js";
import { keywords } from "./statements.js";

/** @import { Result } from "./values.js" */

/**
 * How a script must be sent.
 * @typedef {object} Review
 * @property {string | null} [pragma] precedes each request
 * @property {string | null} [session] begins a session
 * @property {boolean} [drops] whether the script drops a table to which others refer
 */

const choice = byId("foreign-keys", HTMLSelectElement);
rememberChoice(choice);

const ADDED = "/* added by the console */";
const SWITCH = 'set "Foreign keys" below the SQL editor to';

/**
 * Has the node review statements, without running them.
 * @param {string[]} statements
 * @param {AbortSignal} [signal]
 * @returns {Promise<Review>}
 * @throws if a statement could cascade, and the user has not decided whether it should
 */
export async function review(statements, signal) {
  if (statements.every((statement) => /^(select|values|explain)\b/.test(keywords(statement)))) return {};
  if (statements.every((statement) => /^pragma (\w+ \. )?foreign_keys [=(]/.test(keywords(statement)))) {
    throw new Error(`Not run: the PRAGMA would last only for this run. Instead, ${SWITCH} on or off.`);
  }
  const headers = { "Content-Type": "application/json", "X-Rq-Foreign-Keys": choice.value };
  const response = await call("console/foreign-keys", {
    method: "POST",
    body: JSON.stringify(statements),
    headers,
    signal,
  });
  const { refusal, error, ...found } = await response.json();
  if (error !== undefined) throw new Error(error);
  if (refusal !== undefined) throw new Error(`Not run: ${refusal}. To decide, ${SWITCH} on or off.`);
  return found;
}

/**
 * Sends statements after the PRAGMA of their review, and returns their own results.
 * @template Statement
 * @param {string | null | undefined} pragma
 * @param {Statement[]} statements
 * @param {(all: (string | Statement)[]) => Promise<Result[]>} send
 */
export async function sendAfter(pragma, statements, send) {
  if (!pragma) return send(statements);
  const [own, ...results] = await send([pragma, ...statements]);
  if (own.error !== undefined) throw new Error(own.error);
  return results.map((result) => withAdvice(pragma, result));
}

/**
 * Names the switch in an error that the console's enforcement may have caused.
 * @param {string | null | undefined} pragma
 * @param {Result} result
 * @returns {Result}
 */
export function withAdvice(pragma, result) {
  const isCaused = /FOREIGN KEY constraint|foreign key mismatch|no such table: main\.|REFERENCES column/;
  if (!pragma?.includes("= ON") || !isCaused.test(result.error ?? "")) return result;
  return { ...result, error: `${result.error}. To run this without foreign keys, ${SWITCH} off.` };
}

/**
 * Whether the console has added a statement to the user's script.
 * @param {string} statement
 */
export function isAdded(statement) {
  return statement.endsWith(ADDED);
}

/**
 * Encloses each `DROP TABLE` outside a transaction, and the statements after it, in a transaction. The node can then
 * roll the drop back if it leaves an orphan.
 * @param {string[]} statements
 */
export function withAtomicDrops(statements) {
  const enclosed = [];
  let state = "none";
  for (const statement of statements) {
    const words = keywords(statement);
    if (state === "added" && /^(begin|vacuum|pragma foreign_keys)\b/.test(words)) {
      enclosed.push(`COMMIT ${ADDED}`);
      state = "none";
    } else if (state === "none" && words.startsWith("drop table ")) {
      enclosed.push(`BEGIN ${ADDED}`);
      state = "added";
    }
    enclosed.push(statement);
    if (state === "none" && /^(begin|savepoint)\b/.test(words)) state = "own";
    if (state === "own" && /^(commit|end|rollback(?!.* to ))\b/.test(words)) state = "none";
  }
  return state === "added" ? [...enclosed, `COMMIT ${ADDED}`] : enclosed;
}
