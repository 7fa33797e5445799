// Enforces foreign keys as `rqsh` and `rqctl` do. The node reviews each script for that, with the code of those tools.

import { call } from "./api.js";
import { byId } from "./dom.js";
import { sentence } from "./format.js";
import { rememberChoice } from "./memory.js";
import { keywords } from "./statements.js";

/** @import { Result } from "./values.js" */

/**
 * The statements of one request.
 * @typedef {object} Batch
 * @property {number} first the index in the script of its first statement
 * @property {number} end the index after its last statement
 * @property {number} limit the index after the last statement that could share a transaction with it
 * @property {string | null} [reason] why the statements form one transaction, if the script has not begun that
 */

/**
 * How a script must be sent.
 * @typedef {object} Review
 * @property {string | null} [pragma] precedes each request
 * @property {string | null} [session] begins a session
 * @property {Batch[]} [batches] without them, each statement is a request
 * @property {Record<number, string>} [replacements] the statements that have another text within a transactional request
 * @property {number[]} [settings] the indexes of the PRAGMAs that last for their request
 * @property {boolean} [isClosed] whether the script ends all its transactions
 * @property {string | null} [obstacle] why some statements form one transaction, which a session would not give them
 */

const choice = byId("foreign-keys", HTMLSelectElement);
rememberChoice(choice);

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
  return { ...result, error: `${sentence(result.error ?? "")} To run this without foreign keys, ${SWITCH} off.` };
}

/**
 * Whether a statement has failed on a foreign key that the console enforces, so that a later one could supply its parent.
 * @param {string | null | undefined} pragma
 * @param {Result} result
 */
export function lacksParent(pragma, { error = "" }) {
  return (
    Boolean(pragma?.includes("= ON")) && /FOREIGN KEY constraint|foreign key mismatch|no such table: main\./.test(error)
  );
}
