// Renders the result or the query plan of a statement.

import { hint, make, problem } from "./dom.js";
import { exportBar } from "./export.js";
import { beginning, duration, plural } from "./format.js";
import { grid, PAGE } from "./grid.js";
import { keywords, tokens } from "./statements.js";
import { asText } from "./values.js";

/** @import { Result } from "./values.js" */

/**
 * Renders the result of a statement.
 * @param {string} statement
 * @param {Result} result
 */
export function outcome(statement, { columns, types, values = [], error, rows_affected, last_insert_id, time }) {
  const took = time === undefined ? "" : duration(Number(asText(time)));
  const shown = make("section", { className: "result" }, make("h3", {}, title(statement)));
  if (error !== undefined) {
    shown.append(problem(error));
    if (values.length === 0) return shown;
  }
  if (columns === undefined) {
    // The node omits a count of zero.
    const isCounted = rows_affected !== undefined || /^(insert|replace|update|delete|with)\b/.test(keywords(statement));
    const changed = isCounted ? plural(Number(rows_affected ?? 0), "row changed", "rows changed") : "Done";
    const last = last_insert_id === undefined ? "" : `, last rowid ${asText(last_insert_id)}`;
    shown.append(make("p", {}, `${changed}${last}`, make("span", { className: "hint" }, ` ${took}`)));
    return shown;
  }
  const bar = exportBar("result", () => ({ columns, values }));
  bar.prepend(make("span", { className: "hint" }, [plural(values.length, "row"), took].filter(Boolean).join(", ")));
  shown.append(grid("Result", { columns, types, rows: (offset) => values.slice(offset, offset + PAGE + 1) }), bar);
  return shown;
}

/**
 * Renders the query plan of a statement.
 * @param {string} statement
 * @param {Result} result
 */
export function plan(statement, result) {
  return make("section", { className: "result" }, make("h3", {}, `Plan of ${title(statement)}`), planTree(result));
}

/**
 * Renders the rows of EXPLAIN QUERY PLAN as a tree.
 * @param {Result} result
 */
export function planTree({ values = [], error }) {
  if (error !== undefined) return problem(error);
  if (values.length === 0) return hint("The statement searches no table.");
  const root = make("ul", { className: "plan" });
  const lists = new Map([["0", root]]);
  for (const [id, parent, , detail] of values) {
    const below = make("ul");
    lists.set(String(id), below);
    lists.get(String(parent))?.append(make("li", {}, String(detail), below));
  }
  return root;
}

/**
 * The beginning of a statement, on one line and without comments.
 * @param {string} statement
 */
export function title(statement) {
  const parts = tokens(statement.slice(0, 2000)).filter(({ kind }) => kind !== "comment");
  const line = parts.map(({ text, kind }) => (kind === "space" ? " " : text)).join("");
  return beginning(line.trim(), 200);
}
