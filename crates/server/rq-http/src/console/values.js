// Database values: parsed from JSON without loss of precision, and formatted for display, CSV and JSON.

/**
 * A value as the node returns it with `exact`. A number that JavaScript would change stays as it is written; a BLOB is an
 * array of bytes. In a string, a lone surrogate means a byte that is not UTF-8.
 * @typedef {null | string | number | boolean | RawJSON | number[] | {infinity: number}} Value
 */

/**
 * The result of a statement.
 * @typedef {object} Result
 * @property {string} [error]
 * @property {boolean} [changes_kept] whether the statement keeps what it changed before its error, as with OR FAIL
 * @property {string[]} [columns]
 * @property {string[]} [types]
 * @property {Value[][]} [values]
 * @property {Value} [rows_affected]
 * @property {Value} [last_insert_id]
 * @property {Value} [time]
 */

/**
 * Parses JSON. 9007199254740993 and 2.0 keep their exact form.
 * @param {string} text
 */
export function parse(text) {
  return JSON.parse(text, (_key, value, { source }) => {
    if (typeof value?.text_base64 === "string" && Object.keys(value).length === 1) return textOf(value.text_base64);
    return typeof value === "number" && source !== undefined && String(value) !== source ? JSON.rawJSON(source) : value;
  });
}

/**
 * Decodes text that is not UTF-8. Each invalid byte becomes a lone surrogate, from which `bytesOf` restores it.
 * @param {string} encoded in base64
 */
export function textOf(encoded) {
  const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
  const sequence = /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[\x80-\xff]/g;
  return atob(encoded).replace(sequence, (found) => {
    const bytes = Array.from(found, (character) => character.charCodeAt(0));
    try {
      return decoder.decode(Uint8Array.from(bytes));
    } catch {
      return String.fromCharCode(...bytes.map((byte) => 0xdc00 + byte));
    }
  });
}

/**
 * The stored bytes of a text.
 * @param {string} text
 */
function bytesOf(text) {
  const encoder = new TextEncoder();
  return [...text].flatMap((it) => (it.isWellFormed() ? [...encoder.encode(it)] : [it.charCodeAt(0) & 255]));
}

/**
 * Text that is not UTF-8, as SQL and CSV have it.
 * @param {string} text
 * @returns {string}
 */
export function asCast(text) {
  return `CAST(${asText(bytesOf(text))} AS TEXT)`;
}

/**
 * @param {Value} value
 * @returns {value is number | RawJSON}
 */
export function isNumber(value) {
  return typeof value === "number" || JSON.isRawJSON(value);
}

/**
 * A value as text; NULL is empty.
 * @param {Value} value
 */
export function asText(value) {
  if (value === null) return "";
  if (Array.isArray(value)) return `x'${value.map((byte) => byte.toString(16).padStart(2, "0")).join("")}'`;
  if (JSON.isRawJSON(value)) return value.rawJSON;
  // As SQLite writes it in a dump, and reads it again.
  if (typeof value === "object") return value.infinity < 0 ? "-9e999" : "9e999";
  return String(value).toWellFormed();
}

/**
 * Rows as CSV that `rqctl load` reads back with the same types: every string is quoted, and NULL is an empty field. It
 * recognizes the form by the byte order mark, the quoted first name and the line feeds.
 * @param {string[]} columns
 * @param {Value[][]} rows
 * @param {boolean} [defuses] whether text that a spreadsheet would run as a formula gets a leading apostrophe
 */
export function asCsv(columns, rows, defuses = true) {
  // Loading removes one apostrophe from such text, so text that starts with its own always gets another.
  const formula = defuses ? /^'*[=+\-@\t\r]/ : /^'+[=+\-@\t\r]/;
  const defused = (/** @type {string} */ text) => (formula.test(text) ? `'${text}` : text);
  const quoted = (/** @type {string} */ text) => `"${text.replaceAll('"', '""')}"`;
  const names = columns.map(defused).map((name, at) => (at === 0 || /^$|[,"\t\r\n]/.test(name) ? quoted(name) : name));
  /** @param {Value} value */
  const field = (value) => {
    if (typeof value === "string") return value.isWellFormed() ? quoted(defused(value)) : asCast(value);
    return asText(typeof value === "boolean" ? Number(value) : value);
  };
  return `\ufeff${[names, ...rows.map((row) => row.map(field))].map((line) => `${line.join(",")}\n`).join("")}`;
}

/**
 * Encodes a BLOB in base64.
 * @param {number[]} bytes
 */
export function base64(bytes) {
  return btoa(bytes.map((byte) => String.fromCharCode(byte)).join(""));
}

/**
 * A value as JSON. A BLOB has the form that Datasette uses.
 * @param {Value} value
 */
function jsonValue(value) {
  if (Array.isArray(value)) return JSON.stringify({ $base64: true, encoded: base64(value) });
  if (typeof value === "string" && !value.isWellFormed())
    return JSON.stringify({ $base64: true, encoded: base64(bytesOf(value)), text: true });
  return value === null || typeof value === "string" ? JSON.stringify(value) : asText(value);
}

/**
 * Rows as a JSON array of objects. Duplicate column names get a numeric suffix.
 * @param {string[]} columns
 * @param {Value[][]} rows
 */
export function asJson(columns, rows) {
  /** @type {string[]} */
  const names = [];
  for (const column of columns) {
    let name = column;
    for (let number = 2; names.includes(name); number += 1) name = `${column}_${number}`;
    names.push(name);
  }
  const keys = names.map((name) => `${JSON.stringify(name)}:`);
  const objects = rows.map((row) => `{${row.map((value, at) => keys[at] + jsonValue(value)).join(",")}}`);
  return `[${objects.join(",\n")}]\n`;
}
