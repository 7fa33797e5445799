// The rows of a table: filtered, sorted, linked along foreign keys, and editable.

import { editCell } from "./cell.js";
import { hint, make, problem } from "./dom.js";
import { exportBar } from "./export.js";
import { filterBar, objection, parseFilters, tableLink, whereClause } from "./filters.js";
import { plural } from "./format.js";
import { grid, PAGE } from "./grid.js";
import { recall, remember } from "./memory.js";
import { query, rows } from "./query.js";
import * as schema from "./schema.js";
import { identifier, literal, quoted } from "./statements.js";
import { structure } from "./structure.js";
import { covers } from "./user.js";
import { asText } from "./values.js";

/** @import { Order, RowSource } from "./grid.js" */
/** @import { Column, Reference, Table } from "./schema.js" */
/** @import { User } from "./user.js" */
/** @import { Value } from "./values.js" */

/** Timeout for counting rows. A table that is not counted in time is shown without a count. */
const COUNTING_TIME = "3s";
/** Values are truncated to this many characters or bytes in a page of rows. */
const LONG = 2000;
/** Matches the end of a value that was truncated. */
const TRUNCATED = /… \(\d+ bytes in total\)$/;

/** @param {unknown} error */
const isRefusal = (error) => error instanceof Error && error.message.startsWith("not authorized");

/**
 * Counts rows. A count that fails or takes too long is undefined, and one that the user may not see is null.
 * @param {string[]} sources FROM clauses
 * @returns {Promise<(number | undefined | null)[]>}
 */
export async function count(sources) {
  if (sources.length === 0) return [];
  try {
    const statements = sources.map((source) => `SELECT count(*) FROM ${source}`);
    const results = await query(statements, `&db_timeout=${COUNTING_TIME}`);
    return results.map(({ values }) => (values === undefined ? undefined : Number(values[0][0])));
  } catch (error) {
    if (!isRefusal(error)) return [];
    if (sources.length === 1) return [null];
    // One missing grant refuses the whole request.
    return (await Promise.all(sources.map((source) => count([source])))).map(([number]) => number);
  }
}

/**
 * Those of a table's columns that the user may read. Throws the refusal if there is none.
 * @param {string} table
 * @param {string[]} names
 */
async function readable(table, names) {
  const refusal = (/** @type {string[]} */ columns) =>
    rows(
      `SELECT ${columns.map((name) => `${quoted(table)}.${quoted(name)}`).join(", ")} FROM ${quoted(table)} LIMIT 0`,
    ).then(
      () => undefined,
      (error) => (isRefusal(error) ? error : undefined),
    );
  const ofAll = await refusal(names);
  if (ofAll === undefined) return names;

  const refusals = await Promise.all(names.map((name) => refusal([name])));
  if (!refusals.includes(undefined)) throw ofAll;
  return names.filter((_, at) => refusals[at] === undefined);
}

/**
 * The part of a table that is shown.
 * @typedef {object} Selection
 * @property {string} table
 * @property {Column[]} columns those that the user may read
 * @property {string[][]} keys the sets of readable columns that identify a row; in a row, their values follow the others
 * @property {string} from the table with the WHERE clause of its filters
 */

/**
 * Renders a table.
 * @param {Table} table
 * @param {URLSearchParams} parameters its filters
 * @param {User} user
 */
export async function browse(table, parameters, user) {
  const [[declared], references] = await Promise.all([schema.columns([table]), schema.references(table.name)]);
  if (declared instanceof Error) throw declared;

  const allKeys = rowKeys(table, declared);
  const granted = await readable(table.name, [...new Set([...declared.map(({ name }) => name), ...allKeys.flat()])]);
  const columns = declared.filter(({ name }) => granted.includes(name));
  const keys = allKeys.filter((key) => key.every((name) => granted.includes(name)));
  const editable = declared
    .filter(({ name, isGenerated }) => !isGenerated && covers(user.update, table.name, name))
    .map((column) => ({ ...column, isReadable: granted.includes(column.name) }));
  const isEditable = keys.length > 0 && editable.length > 0;

  const names = columns.map(({ name }) => name);
  const filters = parseFilters(parameters, names);
  const total = make("span", { className: "hint" });
  const hidden = declared.length - columns.length;
  const top = [
    make("h2", {}, table.name, " ", total),
    structure(table.name, declared, references),
    ...(hidden === 0 ? [] : [hint(`Your grants hide ${plural(hidden, "column")}.`)]),
    ...(isEditable || allKeys.length === 0 ? [] : [missingGrant(table.name, allKeys[0], editable.length > 0)]),
    filterBar(table.name, names, filters),
  ];
  const refusal = await objection(table.name, filters);
  if (refusal !== undefined) return [...top, problem(refusal)];

  const from = quoted(table.name) + whereClause(table.name, filters);
  async function recount() {
    const [shown, all] = await count(filters.length === 0 ? [from] : [from, quoted(table.name)]);
    if (typeof shown !== "number") return;
    total.textContent =
      typeof all !== "number" ? plural(shown, "row") : `${shown.toLocaleString()} of ${plural(all, "row")}`;
  }
  const edit = async (/** @type {Value[]} */ row, /** @type {number | undefined} */ column) => {
    const chosen = column === undefined ? undefined : names[column];
    await editCell(table.name, editable, rowCondition(keys, row.slice(names.length)), chosen);
    recount();
  };

  const { allRows, ...source } = rowSource({ table: table.name, columns, keys, from });
  const content = grid(`Rows of ${table.name}`, {
    ...source,
    readOnly: names.map((name) => editable.every((column) => column.name !== name)),
    links: (row, column) => links(table.name, references, names, row, names[column]),
    edit: isEditable ? edit : undefined,
  });
  recount();
  return [...top, content, exportBar(table.name, allRows)];
}

/**
 * Says which grant the user lacks to edit a table.
 * @param {string} table
 * @param {string[]} key the columns that identify a row
 * @param {boolean} mayUpdate whether the user may update any column
 */
function missingGrant(table, key, mayUpdate) {
  if (!mayUpdate) return hint(`Editing needs the grant update:${table}, or the permission execute.`);
  return hint(`Editing needs the grant select:${table}, or select on ${key.join(" and ")}, to identify a row.`);
}

/**
 * Reads the rows of a selection, in the order that the user has chosen for its table.
 * @param {Selection} selection
 * @returns {RowSource & {allRows: () => ReturnType<typeof rows>}}
 */
function rowSource({ table, columns, keys, from }) {
  const names = columns.map(({ name }) => name);
  const selected = [...names.map(shortened), ...keys.flat().map((key) => `${quoted(table)}.${quoted(key)}`)].join(", ");
  const orderKey = `order of ${table}`;
  /** @type {Order | undefined} */
  let order = JSON.parse(recall(orderKey, "sessionStorage") ?? "null") ?? undefined;
  if (!names.includes(order?.column ?? "")) order = undefined;
  const ordered = () => from + orderClause(table, order);
  /** @type {WeakMap<Value[], number>} The position of each row that is shown. */
  const positions = new WeakMap();

  const page = async (/** @type {number} */ offset) => {
    const { values } = await rows(`SELECT ${selected} FROM ${ordered()} LIMIT ${PAGE + 1} OFFSET ${offset}`);
    for (const [at, row] of values.entries()) positions.set(row, offset + at);
    return values;
  };
  const whole = async (/** @type {Value[]} */ row, /** @type {number} */ column) => {
    if (!TRUNCATED.test(asText(row[column]))) return row[column];
    // A view has no key, so its row is found by position, and recognized by the values that are shown.
    const source =
      keys.length === 0
        ? `${ordered()} LIMIT 1 OFFSET ${positions.get(row)}`
        : `${quoted(table)} WHERE ${rowCondition(keys, row.slice(names.length))}`;
    const { values } = await rows(`SELECT ${quoted(table)}.${quoted(names[column])}, ${selected} FROM ${source}`);
    const [value, ...shown] = values[0] ?? [];
    if (value === undefined || (keys.length === 0 && JSON.stringify(shown) !== JSON.stringify(row))) {
      throw new Error("The row has changed. Reload the page to see it.");
    }
    return value;
  };
  return {
    columns: names,
    types: columns.map(({ type }) => type),
    rows: page,
    whole,
    order,
    sort: (chosen) => {
      order = chosen;
      remember(orderKey, JSON.stringify(chosen ?? null), "sessionStorage");
    },
    allRows: () => rows(`SELECT ${names.map(quoted).join(", ")} FROM ${ordered()}`),
  };
}

/**
 * The ORDER BY clause for an order, or nothing.
 * @param {string} table
 * @param {Order} [order]
 */
function orderClause(table, order) {
  if (order === undefined) return "";
  // The bare name would mean the shortened value, which has no collation.
  return ` ORDER BY ${quoted(table)}.${quoted(order.column)}${order.direction === "descending" ? " DESC" : ""}`;
}

/**
 * The sets of columns that can identify a row: the primary key, which is more readable, then the rowid.
 * @param {Table} table
 * @param {Column[]} columns
 */
function rowKeys({ hasRowid }, columns) {
  const primary = columns.filter(({ key }) => key > 0).map(({ name }) => name);
  const free = ["rowid", "_rowid_", "oid"].filter((alias) => columns.every(({ name }) => name.toLowerCase() !== alias));
  return [primary, hasRowid ? free.slice(0, 1) : []].filter((key) => key.length > 0);
}

/**
 * The condition that selects one row. A primary key may contain NULL, and is then not unique.
 * @param {string[][]} keys
 * @param {Value[]} values of all their columns
 */
function rowCondition(keys, values) {
  const isUsable = keys.length === 1 || !values.slice(0, keys[0].length).includes(null);
  const [key, start] = isUsable ? [keys[0], 0] : [keys[1], keys[0].length];
  return key.map((name, at) => `${identifier(name)} = ${literal(values[start + at])}`).join(" AND ");
}

/**
 * The links of a cell: to the row that it refers to, and to the rows that refer to it.
 * @param {string} table
 * @param {Reference[]} references
 * @param {string[]} names the table's columns
 * @param {Value[]} row
 * @param {string} column
 */
function links(table, references, names, row, column) {
  /** @type {(own: string[], other: string, theirs: string[], text: string) => HTMLElement[]} */
  const link = (own, other, theirs, text) => {
    const values = own.map((name) => row[names.indexOf(name)] ?? null);
    if (own[0] !== column || values.includes(null)) return [];
    const filters = theirs.map((name, at) => ({ column: name, operator: "=", value: asText(values[at]) }));
    return [
      make(
        "a",
        { className: "reference", href: tableLink(other, filters), title: `${other} (${theirs.join(", ")})` },
        text,
      ),
    ];
  };
  return references.flatMap(({ child, from, parent, to }) => [
    ...(child === table ? link(from, parent, to, `→ ${parent}`) : []),
    ...(parent === table ? link(to, child, from, `← ${child}`) : []),
  ]);
}

/**
 * An expression that truncates long values of a column, so that a page of images stays small.
 * @param {string} name
 */
function shortened(name) {
  const column = quoted(name);
  const rest = `'… (' || octet_length(${column}) || ' bytes in total)'`;
  const start = `iif(typeof(${column}) = 'blob', 'x''' || hex(substr(${column}, 1, 20)), substr(${column}, 1, ${LONG}))`;
  return `iif(octet_length(${column}) > ${LONG}, ${start} || ${rest}, ${column}) AS ${column}`;
}
