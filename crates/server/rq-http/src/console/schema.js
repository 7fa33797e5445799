// Reads the schema: tables, their columns, foreign keys and indexes.

import { query, rows } from "./query.js";
import { folded } from "./statements.js";

/**
 * @typedef {object} Table
 * @property {string} name
 * @property {string} type `table`, `view` or `virtual`
 * @property {boolean} hasRowid
 */

/**
 * @typedef {object} Column
 * @property {string} name
 * @property {string} type as declared
 * @property {boolean} isRequired
 * @property {string | null} preset the expression of its default
 * @property {number} key its position in the primary key, from 1; 0 if it is not part of it
 * @property {boolean} isGenerated
 */

/**
 * A foreign key.
 * @typedef {object} Reference
 * @property {string} child the table that has it
 * @property {string[]} from its columns
 * @property {string} parent
 * @property {string[]} to the columns of the parent
 * @property {string} onDelete
 */

/**
 * Lists the user's tables and views.
 * @returns {Promise<Table[]>}
 */
export async function tables() {
  const { values } = await rows(
    `SELECT name, type, wr FROM pragma_table_list
     WHERE schema = 'main' AND type <> 'shadow' AND name NOT LIKE 'sqlite\\_%' ESCAPE '\\' ORDER BY name COLLATE NOCASE`,
  );
  return values.map(([name, type, wr]) => ({
    name: String(name),
    type: String(type),
    hasRowid: type !== "view" && wr === 0,
  }));
}

/**
 * The names in a comma-separated list that are not those of tables. There are none if the user may not read the schema.
 * @param {string} list
 */
export async function unknownTables(list) {
  const names = list
    .split(",")
    .map((name) => name.trim())
    .filter(Boolean);
  if (names.length === 0) return [];
  const known = await rows("SELECT lower(name) FROM sqlite_schema WHERE type = 'table'").catch(() => undefined);
  return names.filter((name) => known?.values.every(([table]) => table !== folded(name)));
}

/**
 * Lists the columns of each table. A broken view yields an error, and does not affect the others.
 * @param {Table[]} of
 * @returns {Promise<(Column[] | Error)[]>}
 */
export async function columns(of) {
  if (of.length === 0) return [];
  const sql = `SELECT name, type, "notnull", dflt_value, pk, hidden FROM pragma_table_xinfo(?) WHERE hidden <> 1`;
  const results = await query(of.map(({ name }) => [sql, name]));
  return results.map(({ values = [], error }) => {
    if (error !== undefined) return new Error(error);
    return values.map(([name, type, required, preset, key, hidden]) => ({
      name: String(name),
      type: String(type),
      isRequired: required === 1,
      preset: preset === null ? null : String(preset),
      key: Number(key),
      isGenerated: hidden !== 0,
    }));
  });
}

/**
 * Lists the foreign keys from and to a table. A key that names no columns refers to the parent's primary key.
 * @param {string} table
 * @returns {Promise<Reference[]>}
 */
export async function references(table) {
  const { values } = await rows([
    `SELECT child.name, json_group_array(k."from" ORDER BY k.seq), parent.name,
       json_group_array((SELECT c.name FROM pragma_table_info(parent.name) AS c
         WHERE iif(k."to" IS NULL, c.pk = k.seq + 1, c.name = k."to" COLLATE NOCASE)) ORDER BY k.seq), k.on_delete
     FROM sqlite_schema AS child, pragma_foreign_key_list(child.name) AS k, sqlite_schema AS parent
     WHERE child.type = 'table' AND parent.type = 'table' AND parent.name = k."table" COLLATE NOCASE
       AND ? IN (child.name, parent.name)
     GROUP BY child.name, k.id`,
    table,
  ]);
  const found = values.map((row) => {
    const [child, from, parent, to, onDelete] = row.map(String);
    return { child, from: JSON.parse(from), parent, to: JSON.parse(to), onDelete };
  });
  return found.filter(({ to }) => !to.includes(null));
}

/**
 * Lists the indexes of a table.
 * @param {string} table
 */
export async function indexes(table) {
  const { values } = await rows([
    `SELECT name, "unique", partial,
       (SELECT group_concat(coalesce(c.name, '(expression)') || iif(c."desc", ' DESC', ''), ', ' ORDER BY c.seqno)
        FROM pragma_index_xinfo(i.name) AS c WHERE c.key)
     FROM pragma_index_list(?) AS i ORDER BY name`,
    table,
  ]);
  return values.map(([name, unique, partial, on]) => ({
    name: String(name),
    isUnique: unique === 1,
    isPartial: partial === 1,
    on: String(on),
  }));
}

/**
 * The statements that create a table with its indexes and triggers.
 * @param {string} table
 */
export async function definition(table) {
  const { values } = await rows([
    "SELECT sql FROM sqlite_schema WHERE tbl_name = ? AND sql IS NOT NULL ORDER BY type <> 'table', name",
    table,
  ]);
  return values.map(([sql]) => `${sql};`).join("\n\n");
}
