// The dialog that changes one value of a row. It shows the UPDATE before it runs.

import { byId, make, problem } from "./dom.js";
import { rows, write } from "./query.js";
import { identifier, isNumeral, literal } from "./statements.js";
import { asText } from "./values.js";

/** @import { Column } from "./schema.js" */
/** @import { Value } from "./values.js" */

/** @typedef {Column & {isReadable: boolean}} EditableColumn */

const dialog = byId("cell", HTMLDialogElement);
const column = byId("cell-column", HTMLSelectElement);
const type = byId("cell-type", HTMLSelectElement);
const input = byId("cell-value", HTMLTextAreaElement);
const hiddenNote = byId("cell-hidden", HTMLElement);
const preview = byId("cell-update", HTMLElement);
const trouble = byId("cell-problem", HTMLElement);
const submit = byId("cell-run", HTMLButtonElement);

const GONE = "The row no longer exists, or its key has changed.";

/**
 * Opens the dialog, and resolves when it is closed.
 * @param {string} table
 * @param {EditableColumn[]} columns those that the user may change
 * @param {string} condition selects the row
 * @param {string} [chosen] the name of one of the columns; by default, the first outside of the primary key
 */
export function editCell(table, columns, condition, chosen = columns.find(({ key }) => key === 0)?.name) {
  /** @type {Value | undefined} The stored value, once it has been read. A hidden value counts as NULL. */
  let stored;
  let isTouched = false;

  async function load() {
    const at = column.selectedIndex;
    stored = undefined;
    isTouched = false;
    input.value = "";
    hiddenNote.hidden = columns[at].isReadable;
    update();
    try {
      // The page of rows has only the beginning of a long value.
      const selected = columns[at].isReadable ? identifier(columns[at].name) : "NULL";
      const { values } = await rows(`SELECT ${selected} FROM ${identifier(table)} WHERE ${condition}`);
      if (at !== column.selectedIndex) return;
      if (values.length === 0) throw new Error(GONE);
      stored = values[0][0];
      type.value = typeOf(stored, columns[at]);
      input.value = Array.isArray(stored) ? asText(stored).slice(2, -1) : asText(stored);
      update();
      input.focus();
    } catch (error) {
      trouble.replaceChildren(problem(error));
    }
  }

  function update() {
    input.disabled = stored === undefined || type.value === "null";
    submit.disabled = true;
    preview.textContent = "";
    trouble.replaceChildren();
    if (stored === undefined || (!isTouched && !columns[column.selectedIndex].isReadable)) return;
    try {
      // The page cannot represent every value exactly, such as text that is not UTF-8.
      const name = identifier(columns[column.selectedIndex].name);
      const assignment = `${name} = ${isTouched ? newValue(stored) : name}`;
      preview.textContent = `UPDATE ${identifier(table)} SET ${assignment} WHERE ${condition}`;
      submit.disabled = false;
    } catch (error) {
      trouble.replaceChildren(problem(error));
    }
  }

  column.replaceChildren(...columns.map(({ name }) => make("option", {}, name)));
  column.selectedIndex = Math.max(
    0,
    columns.findIndex(({ name }) => name === chosen),
  );
  column.onchange = load;
  type.onchange = input.oninput = () => {
    isTouched = true;
    update();
  };
  submit.onclick = run;
  dialog.showModal();
  load();
  return new Promise((resolve) => dialog.addEventListener("close", resolve, { once: true }));
}

/** Runs exactly the statement that is shown. */
async function run() {
  submit.disabled = true;
  try {
    if ((await write(preview.textContent ?? "")) === 0) throw new Error(`Nothing was changed. ${GONE}`);
    dialog.close();
  } catch (error) {
    trouble.replaceChildren(problem(error));
    submit.disabled = false;
  }
}

/**
 * The type to offer for a value. For NULL, it is the column's.
 * @param {Value} value
 * @param {Column} column
 */
function typeOf(value, { type }) {
  if (value === null) return /int|real|floa|doub|num|dec/i.test(type) ? "number" : /blob/i.test(type) ? "blob" : "text";
  return Array.isArray(value) ? "blob" : typeof value === "string" ? "text" : "number";
}

/**
 * The entered value as a literal.
 * @param {Value} stored
 * @throws if the text is not of the chosen type
 */
function newValue(stored) {
  const trimmed = input.value.trim();
  if (type.value === "null" || (stored === null && input.value === "" && type.value !== "text")) return "NULL";
  if (type.value === "text") return literal(withLineBreaksOf(String(stored), input.value));
  if (type.value === "blob") {
    if (!/^[0-9a-f]*$/i.test(trimmed) || trimmed.length % 2 === 1)
      throw new Error("Enter pairs of hexadecimal digits, such as 00ff.");
    return `x'${trimmed}'`;
  }
  if (!isNumeral(trimmed)) throw new Error("Enter a number such as 42 or 1.5, or choose another type.");
  return trimmed;
}

/**
 * Restores the line breaks that a text area has turned into line feeds. The text before and after the edit keeps its
 * own. The edited part gets CRLF if the stored text has one.
 * @param {string} stored
 * @param {string} edited
 */
function withLineBreaksOf(stored, edited) {
  const parts = stored.match(/\r\n|./gs) ?? [];
  const shown = parts.map((part) => (part.startsWith("\r") ? "\n" : part));
  const shortest = Math.min(shown.length, edited.length);
  let before = 0;
  while (before < shortest && shown[before] === edited[before]) before += 1;
  let after = 0;
  while (before + after < shortest && shown.at(-after - 1) === edited.at(-after - 1)) after += 1;

  const middle = edited.slice(before, edited.length - after).replaceAll("\n", stored.includes("\r\n") ? "\r\n" : "\n");
  return parts.slice(0, before).join("") + middle + parts.slice(parts.length - after).join("");
}
