// Finds the place in a statement that an error of SQLite refers to. The API reports only the message.

import { query } from "./query.js";
import { significant, unquoted } from "./statements.js";

/** Maximum number of equal tokens, or of statements, among which an error is searched. */
const CANDIDATES = 50;

/**
 * The start and the end of the offending token, if the message names one.
 * @param {string} statement
 * @param {string} message
 * @returns {Promise<{start: number, end: number} | undefined>}
 */
export async function locate(statement, message) {
  const all = significant(statement);
  if (message.endsWith("incomplete input")) return all.at(-1);
  const [, near] = /near "(.*)": syntax error$/s.exec(message) ?? [];
  if (near !== undefined) {
    // SQLite's tokens can be longer than ours, as in `<=` or `1.5`.
    const candidates = all.filter(({ start }) => statement.startsWith(near, start));
    const places = candidates
      .filter(({ text }) => text.length <= near.length)
      .map(({ start }) => ({ start, end: start + near.length }));
    return places.length > 1 ? firstFailing(statement, near, places.slice(0, CANDIDATES)) : places[0];
  }
  const [, unknown] = /unrecognized token: "(.*)"$/s.exec(message) ?? [];
  if (unknown !== undefined) return all.findLast(({ start }) => statement.startsWith(unknown, start));
  const [, path] =
    /(?:no such (?:table|view|column|index|function):|ambiguous column name:|has no column named) (.+)$/s.exec(
      message,
    ) ?? [];
  const [name, owner] = path?.toLowerCase().split(".").reverse() ?? [];
  const word = (/** @type {number} */ at) => unquoted(all[at]?.text ?? "").toLowerCase();
  const isOwned = (/** @type {number} */ at) =>
    word(at - 1) === "." ? word(at - 2) === owner : (owner ?? "main") === "main";
  return all.find((_, at) => word(at) === name && word(at + 1) !== "." && isOwned(at));
}

/**
 * Finds the statement for which the node has refused a whole request, and the place in it. The node does that if a
 * restricted user sends a statement that cannot be compiled.
 * @param {string[]} statements
 * @param {string} message
 */
export async function locateAmong(statements, message) {
  for (const [index, statement] of statements.slice(0, CANDIDATES).entries()) {
    const place = await locate(statement, message);
    if (place !== undefined && (await compileError(statement)) === message) return { index, place };
  }
  return undefined;
}

/**
 * Compiles the statement up to each candidate, without running it. The first that has the syntax error is the cause.
 * @param {string} statement
 * @param {string} near
 * @param {{start: number, end: number}[]} places
 */
async function firstFailing(statement, near, places) {
  for (const place of places) {
    if ((await compileError(statement.slice(0, place.end)))?.includes(`near "${near}"`)) return place;
  }
  return undefined;
}

/**
 * Why a statement cannot be compiled, if it cannot. Each needs its own request, which may fail as a whole.
 * @param {string} statement
 * @returns {Promise<string | undefined>}
 */
function compileError(statement) {
  const prefix = significant(statement)[0].text.toLowerCase() === "explain" ? "" : "EXPLAIN ";
  return query([prefix + statement]).then(
    ([{ error }]) => error,
    (error) => error.message,
  );
}
