// The history of writes: who changed which rows. It shows the command that undoes a write, and never runs it.

import { call } from "./api.js";
import { byId, hint, make, problem, records } from "./dom.js";
import { characterStart, shortened } from "./format.js";
import { currentUser } from "./user.js";
import { asText, parse } from "./values.js";

/** @import { Value } from "./values.js" */

/** Maximum number of rows shown for a write. */
const ROWS = 100;
/** Maximum number of characters shown of a value or a statement. */
const CHARACTERS = 200;

/** @typedef {Record<string, Value | {sql: string}>} Values */

/**
 * @typedef {object} Write
 * @property {string} id
 * @property {string} time
 * @property {string | null} user
 * @property {string | null} client
 * @property {string[]} statements
 * @property {string[]} notes
 * @property {string[]} undoes
 * @property {string | null} undone_by
 * @property {string | null} cannot_undo
 * @property {Record<string, Record<string, number>>} tables
 * @property {{table: string, key: Values, before: Values | null, after: Values | null}[]} [rows]
 * @property {boolean} [more_rows]
 * @property {string[]} [schema]
 * @property {string[]} [migration]
 * @property {string[]} [lost]
 */

const form = byId("history-form", HTMLFormElement);
const list = byId("history-list", HTMLElement);
const older = byId("history-older", HTMLButtonElement);

/** The conditions of the list that is shown, with the position of its next page. */
let conditions = new URLSearchParams();

/** Initializes the form. */
export function start() {
  form.addEventListener("submit", (event) => {
    event.preventDefault();
    show();
  });
  older.addEventListener("click", () => load(conditions));
}

/** Lists the newest writes that match the form. */
export function show() {
  conditions = new URLSearchParams();
  for (const { name, value, type, checked } of form.querySelectorAll("input")) {
    if (type === "checkbox" ? checked : value.trim() !== "") conditions.set(name, value.trim());
  }
  load(conditions);
}

/**
 * @param {URLSearchParams} query
 * @returns {Promise<{writes: Write[], more: boolean, warnings: string[]}>}
 */
async function search(query) {
  if (query.has("row") && !query.has("table")) {
    throw new Error('A key identifies a row only within its table. Enter that table under "Changed table".');
  }
  if (query.has("row") && query.has("schema")) {
    throw new Error('Migrations cannot be searched by a key. Clear "Key of a row" or "Only migrations".');
  }
  return parse(await (await call(`db/history?${query}`)).text());
}

/** @param {URLSearchParams} query */
async function load(query) {
  older.hidden = true;
  try {
    const { writes, more, warnings } = await search(query);
    if (query !== conditions) return;
    list.replaceChildren(
      ...warnings.map((warning) => make("p", { className: "warning" }, warning)),
      ...writes.map(item),
    );
    if (writes.length === 0) list.append(hint("No recorded write matches."));
    else query.set("before", writes[writes.length - 1].id);
    older.hidden = !more;
  } catch (error) {
    if (query === conditions) list.replaceChildren(problem(error));
  }
}

/**
 * Renders a write, whose rows are fetched when it is opened.
 * @param {Write} write
 */
function item(write) {
  const counts = Object.entries(write.tables).flatMap(([table, rows]) =>
    Object.entries(rows).flatMap(([verb, count]) => (count > 0 ? [`${table}: ${count.toLocaleString()} ${verb}`] : [])),
  );
  const effects = write.lost ? [`lost: ${write.lost.join(", ") || "nothing"}`] : counts;
  const origin = [new Date(write.time).toLocaleString(), write.user, write.client, ...effects].filter(Boolean);
  const text =
    write.undoes.length > 0
      ? `undo of ${write.undoes.join(", ")}`
      : write.statements.join("; ") || write.notes.join("; ");
  const summary = make(
    "summary",
    {},
    make("strong", {}, write.id),
    ` ${origin.join(" · ")} `,
    make("code", {}, shortened(text, CHARACTERS)),
  );
  const element = make("details", {}, summary);
  if (write.schema) element.append(make("ul", {}, ...write.schema.map((change) => make("li", {}, change))));
  element.addEventListener("toggle", async () => element.append(...(await details(write))), { once: true });
  return element;
}

/** @param {Write} write */
async function details(write) {
  const ids = write.migration?.join(" ") ?? write.id;
  const command = `rqctl undo ${ids} ${await connectionOptions()}`;
  let undo = make("p", {}, "To undo this write, run ", make("code", {}, command));
  if (write.cannot_undo !== null) undo = make("p", {}, `Cannot be undone: ${write.cannot_undo}.`);
  if (write.undone_by !== null) undo = make("p", {}, `Undone by write ${write.undone_by}.`);
  try {
    const found = write.rows ? write : (await search(new URLSearchParams({ id: write.id, rows: `${ROWS}` }))).writes[0];
    if (found?.rows === undefined) return [undo, hint("No rows are recorded.")];
    const rows = found.rows.map((row) => [
      row.table,
      values(row.key, null),
      values(row.before, row.after),
      values(row.after, row.before),
    ]);
    const table = records(`Rows of write ${write.id}`, ["Table", "Key", "Before", "After"], rows);
    return [undo, table, ...(found.more_rows ? [hint(`Only the first ${rows.length} rows are shown.`)] : [])];
  } catch (error) {
    return [undo, problem(error)];
  }
}

/** The options with which `rqctl` connects as this page does. The user's profile may name another cluster. */
async function connectionOptions() {
  const url = location.origin + new URL("..", location.href).pathname.slice(0, -1);
  const { name } = await currentUser();
  return `--host ${shellWord(url)}${name === null ? "" : ` --user ${shellWord(name)}`}`;
}

/**
 * Quotes a text for a POSIX shell, if it needs quotes.
 * @param {string} text
 */
function shellWord(text) {
  return /^[\w:/.%@-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/**
 * @param {Values | null} row
 * @param {Values | null} other The other version of the row.
 */
function values(row, other) {
  const cells = Object.entries(row ?? {}).map(
    ([name, value]) =>
      `${name} = ${shortened(fromDifference(literal(value), literal(other?.[name] ?? null)), CHARACTERS)}`,
  );
  return cells.join(", ");
}

/**
 * Omits a long start that two texts share, which would hide their difference.
 * @param {string} text
 * @param {string} other
 */
function fromDifference(text, other) {
  let common = 0;
  while (common < text.length && text[common] === other[common]) common++;
  return common > CHARACTERS / 2 ? `…${text.slice(characterStart(text, common - CHARACTERS / 4))}` : text;
}

/** @param {Value | {sql: string}} value */
function literal(value) {
  if (value === null) return "NULL";
  if (typeof value === "string") return `'${value}'`;
  return typeof value === "object" && "sql" in value ? value.sql : asText(value);
}
