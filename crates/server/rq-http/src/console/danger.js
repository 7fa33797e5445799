// Recognizes statements that destroy data, so that the editor can ask first, as `rqsh` does.

import { outermost, significant, unquoted, verb } from "./statements.js";

/**
 * Describes what a statement would destroy, if anything.
 * @param {string} statement
 * @returns {string | undefined}
 */
export function danger(statement) {
  const all = significant(statement);
  const outer = outermost(all);
  const words = outer.map(({ text }) => text.toLowerCase());
  const name = (/** @type {number} */ at) => unquoted(outer[words[at + 1] === "." ? at + 2 : at]?.text ?? "");
  if (words[0] === "drop" && words.length > 2) {
    const dropped = `This drops ${words[1]} ${name(words[2] === "if" ? 4 : 2)}`;
    return words[1] === "table" ? `${dropped} with all its rows` : dropped;
  }
  if (words[0] === "alter" && words.includes("drop")) return `This drops a column or constraint of table ${name(2)}`;
  const action = verb(statement);
  if (action !== "delete" && action !== "update") return undefined;
  const effect = action === "delete" ? "This deletes" : "This changes";
  const where = outer[words.indexOf("where")];
  if (where === undefined) return `${effect} every row: there is no WHERE`;
  const isConstant = all
    .slice(all.indexOf(where) + 1)
    .every(
      ({ text, kind }) => kind === "number" || kind === "text" || /^(true|and|or|not|[-+*/%=<>!|&().])$/i.test(text),
    );
  return isConstant ? `${effect} every row or none: its WHERE names no column` : undefined;
}
