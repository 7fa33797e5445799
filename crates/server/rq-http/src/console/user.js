// The user who is logged in, and its grants. They only decide what the console offers: the node checks every request.

import { read } from "./api.js";
import { folded } from "./statements.js";

/** @typedef {{table: string, column?: string | null}} Grant In lower case. The table `*` means all tables. */

/**
 * @typedef {object} User
 * @property {string | null} name null without authentication
 * @property {Grant[]} select
 * @property {Grant[]} update
 */

/**
 * Reads the current user. If the node does not describe it, everything is offered.
 * @returns {Promise<User>}
 */
export function currentUser() {
  return read("console/user").catch(() => ({ name: null, select: [{ table: "*" }], update: [{ table: "*" }] }));
}

/**
 * Whether grants cover a column. Without a column, whether they cover any part of the table.
 * @param {Grant[]} grants
 * @param {string} table
 * @param {string} [column]
 */
export function covers(grants, table, column) {
  return grants
    .filter((grant) => grant.table === "*" || grant.table === folded(table))
    .some((grant) => !grant.column || column === undefined || grant.column === folded(column));
}
