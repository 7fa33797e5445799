// Converts statements and results to and from Hrana, the protocol of sessions.

import { asText, base64, isNumber, textOf } from "./values.js";

/** @import { Result, Value } from "./values.js" */

/**
 * The request that runs a statement.
 * @param {string} sql
 * @param {Value[]} [values] its parameters; an object among them holds named ones
 */
export function execute(sql, values = []) {
  const isNamed = (/** @type {Value} */ value) =>
    value !== null && typeof value === "object" && !Array.isArray(value) && !isNumber(value);
  const named = values.filter(isNamed).flatMap((object) => Object.entries(Object(object)));
  const args = values.filter((value) => !isNamed(value)).map(encode);
  return {
    type: "execute",
    stmt: { sql, args, named_args: named.map(([name, value]) => ({ name, value: encode(value) })) },
  };
}

/** @param {Value} value */
function encode(value) {
  if (value === null) return { type: "null" };
  if (typeof value === "string") return { type: "text", value };
  if (typeof value === "boolean") return { type: "integer", value: String(Number(value)) };
  if (Array.isArray(value) && value.every((byte) => byte === (byte & 255)))
    return { type: "blob", base64: base64(value) };
  if (!isNumber(value)) throw new Error("A parameter must be null, a number, a string, or an array of bytes.");
  const text = asText(value);
  const isInteger = /^-?\d+$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text);
  return isInteger ? { type: "integer", value: text } : { type: "float", value };
}

/**
 * @param {any} value
 * @returns {Value}
 */
function decode({ type, value, base64, text_base64 }) {
  if (text_base64 !== undefined) return textOf(text_base64);
  if (type === "integer") return Number.isSafeInteger(Number(value)) ? Number(value) : JSON.rawJSON(value);
  if (type === "blob") return Array.from(atob(base64), (character) => character.charCodeAt(0));
  if (type !== "float") return value ?? null;
  return /^-?\d+$/.test(asText(value)) ? JSON.rawJSON(`${asText(value)}.0`) : value;
}

/**
 * Converts the result of an `execute` request to the form of `/db/request`.
 * @param {any} result
 * @returns {Result}
 */
export function resultOf({ error, response }) {
  if (error !== undefined) return { error: error.message, changes_kept: error.changes_kept };
  const { cols, rows, affected_row_count, query_duration_ms } = response.result;
  const time = query_duration_ms === undefined ? undefined : Number(asText(query_duration_ms)) / 1000;
  if (cols.length === 0) return { rows_affected: affected_row_count || undefined, time };
  return {
    columns: cols.map((/** @type {any} */ { name }) => name ?? ""),
    types: cols.map((/** @type {any} */ { decltype }) => decltype ?? ""),
    values: rows.map((/** @type {any[]} */ row) => row.map(decode)),
    time,
  };
}
