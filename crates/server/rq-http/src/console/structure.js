// The structure of a table: its columns, foreign keys, indexes and definition.

import { hint, make, problem, records } from "./dom.js";
import { tableLink } from "./filters.js";
import { definition, indexes } from "./schema.js";

/** @import { Column, Reference } from "./schema.js" */

/**
 * Renders the structure, collapsed. The details are read when it is opened.
 * @param {string} table
 * @param {Column[]} columns
 * @param {Reference[]} references
 */
export function structure(table, columns, references) {
  const content = make("div");
  const whole = make("details", { className: "structure" }, make("summary", {}, "Structure"), content);
  whole.ontoggle = async () => {
    if (!whole.open) return;
    try {
      const [found, sql] = await Promise.all([indexes(table), definition(table)]);
      const own = references.filter(({ child }) => child === table);
      const rows = found.map(({ name, on, isUnique, isPartial }) => [
        name,
        on,
        flags({ unique: isUnique, partial: isPartial }),
      ]);
      content.replaceChildren(
        records(
          `Columns of ${table}`,
          ["Column", "Type", "Constraints", "Default", "References"],
          columns.map((column) => columnRow(column, own)),
        ),
        rows.length === 0
          ? hint("No indexes.")
          : records(`Indexes of ${table}`, ["Index", "Columns", "Properties"], rows),
        make("pre", { tabIndex: 0 }, sql),
      );
    } catch (error) {
      content.replaceChildren(problem(error));
    }
  };
  return whole;
}

/**
 * @param {Column} column
 * @param {Reference[]} references the table's foreign keys
 */
function columnRow({ name, type, key, isRequired, isGenerated, preset }, references) {
  const targets = references
    .filter(({ from }) => from.includes(name))
    .map(({ from, parent, to, onDelete }) => {
      const link = make("a", { href: tableLink(parent) }, `${parent}.${to[from.indexOf(name)]}`);
      return make("div", {}, link, onDelete === "NO ACTION" ? "" : `, on delete ${onDelete.toLowerCase()}`);
    });
  const constraints = flags({ "primary key": key > 0, "not null": isRequired, generated: isGenerated });
  return [name, type || "any", constraints, preset ?? "", targets.length === 0 ? "" : make("div", {}, ...targets)];
}

/**
 * Lists the properties that apply.
 * @param {Record<string, boolean>} properties
 */
function flags(properties) {
  return Object.keys(properties)
    .filter((name) => properties[name])
    .join(", ");
}
