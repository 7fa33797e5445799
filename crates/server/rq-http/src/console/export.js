// Saves rows as a CSV or JSON file.

import { button, make, problem } from "./dom.js";
import { asCsv, asJson } from "./values.js";

/** @import { Value } from "./values.js" */
/** @typedef {{columns: string[], values: Value[][]}} Rows */

/**
 * Renders the buttons that export rows.
 * @param {string} name of the file, without an extension
 * @param {() => Rows | Promise<Rows>} rows
 */
export function exportBar(name, rows) {
  const defuses = make("input", { type: "checkbox", checked: true });
  const trouble = make("div");
  /** @type {(extension: string, type: string, write: typeof asCsv) => HTMLElement} */
  const save = (extension, type, write) =>
    button(`Export ${extension.toUpperCase()}`, async () => {
      trouble.replaceChildren();
      try {
        const { columns, values } = await rows();
        const href = URL.createObjectURL(new Blob([write(columns, values, defuses.checked)], { type }));
        make("a", { href, download: `${name}.${extension}` }).click();
        setTimeout(() => URL.revokeObjectURL(href), 60_000);
      } catch (error) {
        trouble.replaceChildren(problem(error));
      }
    });
  const title = "In CSV, puts an apostrophe before text that a spreadsheet would run as a formula";
  return make(
    "div",
    { className: "bar export" },
    save("csv", "text/csv", asCsv),
    save("json", "application/json", asJson),
    make("label", { className: "hint", title }, defuses, " Defuse formulas"),
    trouble,
  );
}
