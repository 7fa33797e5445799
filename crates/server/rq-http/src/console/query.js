// Runs the statements that the console itself needs, outside of the editor's transaction.

import { call, Failure } from "./api.js";
import { byId } from "./dom.js";
import { review, sendAfter } from "./foreign-keys.js";
import { sentence } from "./format.js";
import { parse } from "./values.js";

/** @import { Result, Value } from "./values.js" */

const level = byId("level", HTMLSelectElement);

/**
 * @param {string} path
 * @param {(string | Value[])[]} statements
 * @returns {Promise<Result[]>}
 */
async function post(path, statements) {
  const options = { method: "POST", body: JSON.stringify(statements), headers: { "Content-Type": "application/json" } };
  const response = await call(path, options);
  const body = await response.text().catch(() => Promise.reject(new Failure("The response was cut off.")));
  const { results, error } = parse(body);
  if (error !== undefined) throw new Error(error);
  return results;
}

/**
 * Reads with the level that the editor is set to.
 * @param {(string | Value[])[]} statements
 * @param {string} [parameters]
 */
export function query(statements, parameters = "") {
  // The server leaves statements with this comment out of its statistics.
  const marked = statements.map((it) => (typeof it === "string" ? `/*rq*/${it}` : [`/*rq*/${it[0]}`, ...it.slice(1)]));
  return post(`db/query?exact&tagged_text&level=${level.value}${parameters}`, marked);
}

/**
 * The rows of one statement.
 * @param {string | Value[]} statement
 */
export async function rows(statement) {
  const [{ columns = [], values = [], error }] = await query([statement]);
  if (error !== undefined) throw new Error(error);
  return { columns, values };
}

/**
 * Runs a write, and returns the number of rows that it changed.
 * @param {string} statement
 */
export async function write(statement) {
  const { pragma } = await review([statement]);
  const send = (/** @type {string[]} */ all) =>
    post("db/execute", all).catch((error) => {
      if (!(error instanceof Failure && error.isLost)) throw error;
      throw new Error(
        `${sentence(error.message)} The edit may have been made: check before you repeat it, at level strong.`,
      );
    });
  const [{ rows_affected = 0, error }] = await sendAfter(pragma, [statement], send);
  if (error !== undefined) throw new Error(error);
  return Number(rows_affected);
}
