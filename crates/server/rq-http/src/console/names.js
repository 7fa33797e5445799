// The names of tables and columns in the editor: the schema beside it, and suggestions for the word being typed.

import { button, byId, hint, make, problem } from "./dom.js";
import { columns, tables } from "./schema.js";
import { identifier } from "./statements.js";

/** Maximum number of suggestions. */
const OFFERED = 8;
/** The columns of a schema with at most this many tables are shown from the start. */
const FEW = 4;

const text = byId("statements", HTMLTextAreaElement);
const place = byId("names", HTMLElement);
const sidebar = byId("schema", HTMLElement);

/** @type {string[]} */
let names = [];
/** The schema that is shown, as JSON. */
let shown = "";
/** @type {Map<string, boolean>} Whether the user has expanded or collapsed a table. */
const expanded = new Map();

/** Enables suggestions in the editor. The Tab key moves to them. */
export function start() {
  text.addEventListener("input", offer);
}

/** Reads the schema again. */
export async function load() {
  try {
    const all = await tables();
    const found = await columns(all);
    const schema = all.map(({ name }, at) => ({ name, columns: found[at] instanceof Error ? [] : found[at] }));
    if (JSON.stringify(schema) === shown) return;
    shown = JSON.stringify(schema);
    names = [...new Set(schema.flatMap((table) => [table, ...table.columns].map(({ name }) => name)))].sort();
    const entries = schema.map((table) => entry(table.name, table.columns, schema.length <= FEW));
    sidebar.replaceChildren(...(entries.length === 0 ? [hint("The database is empty.")] : entries));
    if (document.activeElement === text) offer();
  } catch (error) {
    shown = "";
    sidebar.replaceChildren(hint(problem(error).textContent ?? ""));
  }
}

/**
 * Renders a table of the schema. Its columns are buttons that insert their names.
 * @param {string} table
 * @param {import("./schema.js").Column[]} columns
 * @param {boolean} isOpen unless the user has chosen otherwise
 */
function entry(table, columns, isOpen) {
  const items = columns.map(({ name, type, key }) => {
    const label = button(name, () => insert(name, text.selectionStart), { title: "Insert into the editor" });
    return make("li", {}, label, make("span", { className: "type" }, `${key > 0 ? "key " : ""}${type.toLowerCase()}`));
  });
  const whole = make(
    "details",
    { open: expanded.get(table) ?? isOpen },
    make("summary", {}, table),
    make("ul", {}, ...items),
  );
  whole.ontoggle = () => expanded.set(table, whole.open);
  return whole;
}

function offer() {
  const end = text.selectionEnd;
  const [word = ""] = /[\w\u0080-\uffff]+$/.exec(text.value.slice(Math.max(0, end - 200), end)) ?? [];
  const isMeant = (/** @type {string} */ name) =>
    name.length > word.length && name.toLowerCase().startsWith(word.toLowerCase());
  const meant = word === "" ? [] : names.filter(isMeant).slice(0, OFFERED);
  place.replaceChildren(...meant.map((name) => button(name, () => insert(name, end - word.length, end))));
}

/**
 * Replaces a part of the editor's text with a name.
 * @param {string} name
 * @param {number} start
 * @param {number} [end]
 */
function insert(name, start, end = text.selectionEnd) {
  text.setRangeText(identifier(name), start, end, "end");
  text.focus();
  text.dispatchEvent(new Event("input"));
}
