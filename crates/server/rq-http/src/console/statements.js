// SQL as text: splits it into statements, and quotes names and values.

import { asCast, asText } from "./values.js";

/** A SQL token: a comment, a quoted string or name, a parameter, a word, white space, or one other character. */
const TOKEN =
  /--[^\n]*|\/\*.*?(?:\*\/|$)|'[^']*'?|"[^"]*"?|`[^`]*`?|\[[^\]]*\]?|\?\d*|[:@]?[\w$\u0080-\uffff]+|\s+|./gs;

const KEYWORDS = new Set(
  `abort add after all alter always analyze and as asc autoincrement before begin between by cascade case cast check collate
  column commit conflict constraint create cross current current_date current_time current_timestamp default deferrable
  deferred delete desc distinct do drop each else end escape except exclusive exists explain fail filter following for foreign
  from full generated glob group having if ignore immediate in index inner insert instead intersect into is isnull join key
  last left like limit match materialized natural no not nothing notnull null nulls of offset on or order outer over partition
  plan pragma preceding primary query range recursive references reindex release rename replace restrict returning right
  rollback row rows savepoint select set table temp temporary then to transaction trigger unbounded union unique update using
  vacuum values view virtual when where window with without`.split(/\s+/),
);

/**
 * Classifies a token by its first characters.
 * @param {string} token
 * @returns {"comment" | "text" | "word" | "number" | "parameter" | "space" | "other"}
 */
function kind(token) {
  if (token.startsWith("--") || token.startsWith("/*")) return "comment";
  if (token.startsWith("'")) return "text";
  if (/^\d/.test(token)) return "number";
  if (/^[?:@$]/.test(token)) return "parameter";
  if (/^\s/.test(token)) return "space";
  return KEYWORDS.has(token.toLowerCase()) ? "word" : "other";
}

/**
 * Splits SQL into classified tokens.
 * @param {string} sql
 */
export function tokens(sql) {
  return (sql.match(TOKEN) ?? []).map((text) => ({ text, kind: kind(text) }));
}

/**
 * The tokens other than comments and white space, with their offsets.
 * @param {string} sql
 */
export function significant(sql) {
  const all = Array.from(sql.matchAll(TOKEN), ({ 0: text, index: start }) => ({
    text,
    kind: kind(text),
    start,
    end: start + text.length,
  }));
  return all.filter(({ kind }) => kind !== "space" && kind !== "comment");
}

/**
 * A statement in lower case, without comments and string literals, with one space between tokens.
 * @param {string} statement
 */
export function keywords(statement) {
  return significant(statement)
    .map(({ text, kind }) => (kind === "text" ? "''" : text.toLowerCase()))
    .join(" ");
}

/**
 * The tokens of a statement that are outside of all parentheses.
 * @param {ReturnType<typeof significant>} all
 */
export function outermost(all) {
  let depth = 0;
  return all.filter(({ text }) => {
    depth += Number(text === "(") - Number(text === ")");
    return depth === 0 && text !== ")";
  });
}

/**
 * The keyword that says what a statement does, in lower case. It follows any WITH clause.
 * @param {string} statement
 */
export function verb(statement) {
  const words = outermost(significant(statement)).map(({ text }) => text.toLowerCase());
  const verbs = ["select", "values", "insert", "replace", "update", "delete"];
  return (words[0] === "with" ? words.find((word) => verbs.includes(word)) : words[0]) ?? "";
}

/**
 * Splits a script into its statements, without the semicolons between them. A trigger ends with the `END` of its body.
 * @param {string} sql
 */
export function split(sql) {
  /** @type {string[]} */
  const statements = [];
  let statement = "";
  /** @type {string[]} The tokens of the statement, without comments and white space. */
  let words = [];
  for (const { text, kind } of [...tokens(sql), { text: ";", kind: "other" }]) {
    if (text === ";" && isComplete(words)) {
      if (words.length > 0) statements.push(statement.trim());
      statement = "";
      words = [];
      continue;
    }
    statement += text;
    if (kind !== "space" && kind !== "comment") words.push(text.toLowerCase());
  }
  // An unterminated trigger is passed on, so that SQLite reports the error.
  if (words.length > 0) statements.push(statement.slice(0, -1).trim());
  return statements;
}

/**
 * Whether a semicolon after these tokens ends their statement.
 * @param {string[]} words
 */
function isComplete(words) {
  const isTrigger = /^(explain (query plan )?)?create (temp |temporary )?trigger /.test(words.slice(0, 7).join(" "));
  return !isTrigger || words.slice(-2).join(" ") === "; end";
}

/**
 * Quotes an identifier if it needs quotes.
 * @param {string} name
 */
export function identifier(name) {
  return /^[a-z_]\w*$/i.test(name) && !KEYWORDS.has(name.toLowerCase()) ? name : quoted(name);
}

/**
 * Removes the quotes from an identifier.
 * @param {string} name
 */
export function unquoted(name) {
  return name.replace(/["`[\]]/g, "");
}

/**
 * A name as SQLite compares it: with its ASCII letters in lower case.
 * @param {string} name
 */
export function folded(name) {
  return name.replace(/[A-Z]/g, (letter) => letter.toLowerCase());
}

/**
 * Whether a text is a decimal number as SQL writes it.
 * @param {string} text
 */
export function isNumeral(text) {
  return /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i.test(text);
}

/**
 * Writes a value as an SQL literal.
 * @param {import("./values.js").Value} value
 */
export function literal(value) {
  if (value === null) return "NULL";
  if (typeof value !== "string") return asText(value);
  if (!value.isWellFormed()) return asCast(value);
  const text = `'${value.replaceAll("'", "''")}'`;
  // A NUL character would end the statement.
  return value.includes("\0") ? `(${text.replaceAll("\0", "' || char(0) || '")})` : text;
}

/**
 * Quotes an identifier.
 * @param {string} name
 */
export function quoted(name) {
  return `"${name.replaceAll('"', '""')}"`;
}
