// The editor's session on the node, which keeps a transaction open between runs.
//
// It releases the write lock after every statement, so that a user who is thinking blocks nobody.

import { call, Failure } from "./api.js";
import { withAdvice } from "./foreign-keys.js";
import { sentence } from "./format.js";
import { execute, resultOf } from "./hrana.js";
import { keywords } from "./statements.js";
import { parse } from "./values.js";

/** @import { Result, Value } from "./values.js" */
/** @typedef {{values?: Value[], level: string, signal?: AbortSignal, pragma?: string | null}} Options */

/** How long a check of the transaction may delay the next statement, in milliseconds. */
const CHECK_TIMEOUT = 5000;

/**
 * The state of the session's transaction. The node has given up an `aborted` one, and a `lost` one can no longer be
 * reached. Both reject statements until ROLLBACK, so that none is committed on its own by mistake.
 */
export const transaction = {
  state: /** @type {"none" | "open" | "aborted" | "lost"} */ ("none"),
  began: new Date(),
  /** The number of successful statements after the one that began it. */
  statements: 0,
  /** @type {string[]} Those of its statements that the review of later ones depends on. */
  definitions: [],
};

/** @type {string | null} Identifies the session in the next request. */
let baton = null;

/** @type {string | null | undefined} The PRAGMA for foreign keys with which the session began. */
let firstPragma;

/** @type {Promise<unknown>} Settles when the last request has ended. */
let previous = Promise.resolve();

/**
 * Sends requests in the session.
 * @param {object[]} requests
 * @param {string} level
 * @param {RequestInit} options
 * @returns {Promise<any[]>}
 */
function pipeline(requests, level, options) {
  // Each request needs the baton of the one before it.
  const response = previous.then(() => send(requests, level, options));
  previous = response.catch(() => {});
  return response;
}

/** @type {typeof pipeline} */
async function send(requests, level, options) {
  const headers = {
    "Content-Type": "application/json",
    "X-Rq-Release-Lock": "1",
    "X-Rq-Foreign-Keys": "node",
    "X-Rq-Level": level,
  };
  const response = await call("v3/pipeline", {
    ...options,
    method: "POST",
    headers,
    body: JSON.stringify({ baton, requests }),
  });
  const body = parse(await response.text());
  if (!options.keepalive) baton = body.baton;
  return body.results;
}

/**
 * Runs a statement in the session.
 * @param {string} sql
 * @param {Options} options
 * @returns {Promise<Result>}
 * @throws if the request fails, which loses the session
 */
export async function run(sql, { values, level, signal, pragma }) {
  const words = keywords(sql);
  if (transaction.state === "lost") {
    if (!/^rollback( transaction)?$/.test(words))
      throw new Error("Not run: the transaction was lost. Roll it back first.");
    transaction.state = "none";
    return {};
  }
  const requests = [execute(sql, values), { type: "get_autocommit" }];
  if (baton === null) {
    firstPragma = pragma;
    if (pragma) requests.unshift(execute(pragma));
  }
  try {
    const [executed, autocommit] = (await pipeline(requests, level, { signal })).slice(-2);
    const result = withAdvice(firstPragma, resultOf(executed));
    if (autocommit.response.is_autocommit) transaction.state = "none";
    else if (transaction.state === "none")
      Object.assign(transaction, { state: "open", began: new Date(), statements: 0, definitions: [] });
    else if (result.error === undefined) transaction.statements += 1;
    if (result.error === undefined && /^(create|alter|drop|savepoint|release|rollback)\b/.test(words))
      transaction.definitions.push(sql);
    if (autocommit.response.is_aborted) transaction.state = "aborted";
    return result;
  } catch (error) {
    throw new Error(lose(error, /^(commit|end|release)\b/.test(words), signal));
  }
}

/** Finds out whether the node has aborted the open transaction. If it does not respond, the next statement will tell. */
export async function check() {
  if (transaction.state !== "open") return;
  const [found] = await pipeline([{ type: "get_autocommit" }], "none", {
    signal: AbortSignal.timeout(CHECK_TIMEOUT),
  }).catch(() => []);
  if (found?.response?.is_aborted && transaction.state === "open") transaction.state = "aborted";
}

/**
 * Gives the session up after a failed request, and describes the consequences.
 * @param {unknown} error
 * @param {boolean} mayCommit whether the statement could have committed a transaction
 * @param {AbortSignal} [signal]
 */
function lose(error, mayCommit, signal) {
  const wasOpen = transaction.state !== "none";
  close();
  const isRefused = error instanceof Failure && error.status >= 400 && error.status < 500;
  let cause = signal?.aborted ? "Stopped waiting." : "The node is unreachable.";
  if (error instanceof Failure && error.status !== 0) cause = sentence(error.message);
  if (!wasOpen)
    return isRefused ? cause : `${cause} A write may still be done: check before you run it again, at level strong.`;
  transaction.state = "lost";
  if (mayCommit && !isRefused)
    return `${cause} The transaction may have been committed: check before you run it again, at level strong.`;
  return `${cause} The transaction is lost, and none of its changes were committed.`;
}

/** Ends the session, and with it an open transaction. If the request fails, the node's idle timeout does that. */
export function close() {
  if (baton !== null) send([{ type: "close" }], "none", { keepalive: true }).catch(() => {});
  baton = null;
}
