// The list of tables and views, with their row counts, beside the chosen one.

import { read } from "./api.js";
import { browse, count } from "./browse.js";
import { byId, hint, make, problem } from "./dom.js";
import { tableLink } from "./filters.js";
import { tables } from "./schema.js";
import { quoted } from "./statements.js";
import { covers, currentUser } from "./user.js";

const list = byId("table-list", HTMLElement);
const place = byId("table", HTMLElement);

const NO_LEADER =
  'The cluster has no leader. To read this node\'s copy, which may be out of date, set "Read" below the SQL editor to none.';

/** Counts the calls of `show`, so that a slow one does not replace the result of a later one. */
let calls = 0;

/**
 * Shows the list, and a table.
 * @param {string} path the URL-encoded name of the table; empty for the first that the user may read
 * @param {URLSearchParams} parameters its filters
 */
export async function show(path, parameters) {
  calls += 1;
  const call = calls;
  const fill = (/** @type {HTMLElement} */ part, /** @type {Node[]} */ ...contents) =>
    call === calls && part.replaceChildren(...contents);
  let isWaiting = true;
  if (!place.hasChildNodes()) fill(place, hint("Waiting for the node …"));
  // The node waits for a leader before it fails a read, and the tables appear if one is elected meanwhile.
  lacksLeader().then((lacks) => lacks && isWaiting && fill(place, problem(NO_LEADER)));
  try {
    const [found, user] = await Promise.all([tables(), currentUser()]);
    const all = found.map((table) => ({
      ...table,
      label: make("span", {}, table.type === "view" ? "view" : ""),
    }));
    isWaiting = false;
    const first = all.find((table) => covers(user.select, table.name)) ?? all[0];
    const name = path === "" ? first?.name : decodeURIComponent(path);
    const items = all.map((table) => {
      const ariaCurrent = table.name === name ? "page" : null;
      return make(
        "li",
        {},
        make("a", { href: tableLink(table.name), ariaCurrent }, make("span", {}, table.name), table.label),
      );
    });
    fill(list, items.length > 0 ? make("ul", {}, ...items) : hint("No tables yet"));
    const counted = all.filter(({ type }) => type !== "view");
    count(counted.map((table) => quoted(table.name))).then((numbers) => {
      for (const [at, { label }] of counted.entries()) {
        label.textContent = numbers[at] === null ? "no grant" : (numbers[at]?.toLocaleString() ?? "many");
      }
    });
    const known = all.find((table) => table.name === name);
    if (known !== undefined) fill(place, ...(await browse(known, parameters, user)));
    else if (name !== undefined) fill(place, problem(`There is no table ${name}.`));
    else
      fill(
        place,
        hint(
          "Create one in the ",
          make("a", { href: "#sql" }, "editor"),
          ", or ",
          make("a", { href: "#backup" }, "load a file"),
          ".",
        ),
      );
  } catch (error) {
    isWaiting = false;
    fill(place, problem(String(error).includes("leader not found") ? NO_LEADER : error));
  }
}

/** Whether this node knows no leader. A user without the permission `status` cannot tell. */
async function lacksLeader() {
  const store = await read("status?key=store").catch(() => undefined);
  return store?.leader?.node_id === "";
}
