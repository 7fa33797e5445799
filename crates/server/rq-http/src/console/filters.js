// Filters on a table's rows: in the URL, as SQL, and as controls. A filter's value is always data, never SQL.

import { button, make } from "./dom.js";
import { query } from "./query.js";
import { isNumeral, literal, quoted } from "./statements.js";

/** @typedef {{column: string, operator: string, value: string}} Filter */

/** The operators that take no value. */
const UNARY = ["is NULL", "is not NULL"];
const OPERATORS = ["contains", "=", "≠", "<", "≤", ">", "≥", ...UNARY];

/** Timeout for finding out whether a column holds only numbers. */
const PROBING_TIME = "3s";
/** How many rows decide whether a column holds numbers. */
const PROBED_ROWS = 10_000;

/**
 * The URL fragment of a table with these filters.
 * @param {string} table
 * @param {Filter[]} [filters]
 */
export function tableLink(table, filters = []) {
  const parameters = new URLSearchParams(filters.flatMap((filter) => Object.entries(filter)));
  return `#tables/${encodeURIComponent(table.toWellFormed())}${filters.length === 0 ? "" : `?${parameters}`}`;
}

/**
 * Reads the filters of a URL.
 * @param {URLSearchParams} parameters
 * @param {string[]} columns the columns of the table
 * @returns {Filter[]}
 * @throws if one has an unknown column or operator
 */
export function parseFilters(parameters, columns) {
  return parameters.getAll("column").map((column, at) => {
    const [operator = "", value = ""] = [parameters.getAll("operator")[at], parameters.getAll("value")[at]];
    if (!columns.includes(column)) throw new Error(`The table has no column ${column} to filter by.`);
    if (!OPERATORS.includes(operator)) throw new Error(`There is no filter "${operator}".`);
    return { column, operator, value };
  });
}

/**
 * Says why a filter makes no sense, if one compares a column of numbers with a value that is not a number. The values
 * decide that, because a view's column may have no type, and a DATE column may hold either numbers or text.
 * @param {string} table
 * @param {Filter[]} filters
 */
export async function objection(table, filters) {
  for (const { column, operator, value } of filters) {
    if (UNARY.includes(operator) || operator === "contains" || isNumberOrBlob(value)) continue;
    // A scan of a large table would time out.
    const sample = `SELECT ${quoted(table)}.${quoted(column)} AS value FROM ${quoted(table)} LIMIT ${PROBED_ROWS}`;
    const has = (/** @type {string} */ types) => `EXISTS (SELECT 1 FROM (${sample}) WHERE typeof(value) IN (${types}))`;
    const probe = `SELECT CASE WHEN ${has("'text'")} THEN 0 ELSE ${has("'integer', 'real'")} END`;
    const [result] = await query([probe], `&db_timeout=${PROBING_TIME}`).catch(() => []);
    if (result?.values?.[0][0] === 1) {
      return `The column ${column} holds numbers, and "${value}" is not one. Remove the filter, and enter a number such as 2000 or 1.5.`;
    }
  }
  return undefined;
}

/**
 * Whether a filter's value is also the SQL literal of a number or a BLOB.
 * @param {string} value
 */
function isNumberOrBlob(value) {
  return isNumeral(value.trim()) || /^x'([0-9a-f]{2})*'$/i.test(value.trim());
}

/**
 * The WHERE clause for filters, or nothing.
 * @param {string} table
 * @param {Filter[]} filters
 */
export function whereClause(table, filters) {
  return filters.length === 0 ? "" : ` WHERE ${filters.map((filter) => condition(table, filter)).join(" AND ")}`;
}

/**
 * @param {string} table
 * @param {Filter} filter
 */
function condition(table, { column, operator, value }) {
  const name = `${quoted(table)}.${quoted(column)}`;
  if (UNARY.includes(operator)) return `${name} ${operator}`;
  if (operator === "contains") return `CAST(${name} AS TEXT) GLOB ${literal(containing(value))}`;

  const sign = { "≠": "IS NOT", "≤": "<=", "≥": ">=" }[operator] ?? operator;
  const text = literal(value);
  if (!isNumberOrBlob(value)) {
    // SQLite sorts all numbers before any text, which is not what a filter means.
    const isOrder = operator !== "=" && operator !== "≠";
    return `${name} ${sign} ${text}${isOrder ? ` AND typeof(${name}) = 'text'` : ""}`;
  }

  // A column without a type converts nothing, so the value is compared as text with text, and otherwise as a literal.
  // The unary plus keeps a numeric column, such as a DATE, from converting the value before it is compared with text.
  const typed = value.trim();
  const compared = `iif(typeof(${name}) = 'text', +${name} ${sign} ${text}, ${name} ${sign} ${typed})`;
  // The IN lets SQLite use an index.
  return operator === "=" ? `${name} IN (${text}, ${typed}) AND ${compared}` : compared;
}

/**
 * The GLOB pattern for text that contains a value in any case. SQLite's LIKE and lower() know only ASCII letters.
 * @param {string} value
 */
function containing(value) {
  const parts = [...value].map((character) => {
    // A capital sigma has a second lower case at the end of a word.
    const upper = character.toUpperCase();
    const cases = [character, upper, character.toLowerCase(), upper.toLowerCase(), upper === "Σ" ? "ς" : upper];
    const single = new Set(cases.filter((it) => [...it].length === 1));
    return single.size > 1 || "*?[".includes(character) ? `[${[...single].join("")}]` : character;
  });
  return `*${parts.join("")}*`;
}

/**
 * Renders the form that adds a filter, and a button that removes each present one.
 * @param {string} table
 * @param {string[]} columns
 * @param {Filter[]} filters
 */
export function filterBar(table, columns, filters) {
  const list = (/** @type {string} */ ariaLabel, /** @type {string[]} */ names) =>
    make("select", { ariaLabel }, ...names.map((value) => make("option", { value }, value)));
  const [column, operator] = [list("Filter column", columns), list("Filter operator", OPERATORS)];
  const value = make("input", { ariaLabel: "Filter value", placeholder: "value", autocomplete: "off" });
  operator.onchange = () => {
    value.disabled = UNARY.includes(operator.value);
  };
  const present = filters.map((filter) => {
    const text = `${filter.column} ${filter.operator} ${filter.value}`.trim();
    const remove = () =>
      location.assign(
        tableLink(
          table,
          filters.filter((it) => it !== filter),
        ),
      );
    return button(text, remove, { className: "chip", ariaLabel: `Remove the filter ${text}` });
  });
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    const added = { column: column.value, operator: operator.value, value: value.disabled ? "" : value.value };
    location.assign(tableLink(table, [...filters, added]));
  };
  return make(
    "form",
    { className: "bar filters", onsubmit },
    column,
    operator,
    value,
    make("button", {}, "Filter"),
    ...present,
  );
}
