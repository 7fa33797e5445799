// Rows as a table, a page at a time.

import { showText } from "./dialogs.js";
import { button, make, problem } from "./dom.js";
import { beginning } from "./format.js";
import { asText, isNumber } from "./values.js";

/** @import { Value } from "./values.js" */

/** Rows per page. */
export const PAGE = 100;
/** Maximum number of characters shown in a cell. */
const SHORT = 40;

/**
 * Supplies the rows of a grid. A row may have further values after those of the columns.
 * @typedef {object} RowSource
 * @property {string[]} columns
 * @property {string[]} [types]
 * @property {(offset: number) => Value[][] | Promise<Value[][]>} rows a page from this offset, plus one row if more follow
 * @property {Order} [order] the order of `rows` at first
 * @property {(order?: Order) => void} [sort] changes the order of `rows`
 * @property {(row: Value[], column: number) => Promise<Value>} [whole] reads a value that `rows` may have truncated
 * @property {(row: Value[], column: number) => HTMLElement[]} [links] what to show after a value
 * @property {(row: Value[], column?: number) => Promise<void>} [edit] lets the user change a row
 * @property {boolean[]} [readOnly] for each column, whether it cannot be edited
 */

/** @typedef {{column: string, direction: "ascending" | "descending"}} Order */

/**
 * Makes a table that shows the rows of a source.
 * @param {string} label
 * @param {RowSource} source
 */
export function grid(label, source) {
  const body = make("tbody");
  const where = make("span", { className: "hint", role: "status" });
  const previous = button("Previous", () => show(Math.max(0, offset - PAGE)));
  const next = button("Next", () => show(offset + PAGE));
  const bar = make("div", { className: "bar", hidden: true }, previous, next, where);
  const table = make(
    "table",
    {},
    header(source, () => show(0)),
    body,
  );
  const scroll = make("div", { className: "scroll", tabIndex: 0, role: "region", ariaLabel: label }, table);
  const trouble = make("div");
  let [offset, requests] = [0, 0];

  /** @param {number} wanted the offset of the page */
  async function show(wanted) {
    requests += 1;
    const request = requests;
    try {
      const page = await source.rows(wanted);
      if (request !== requests) return;
      if (wanted !== offset || wanted === 0) scroll.scrollTop = 0;
      offset = wanted;
      const shown = page.slice(0, PAGE);
      body.replaceChildren(...shown.map((row, at) => line(source, row, () => reload(at))));
      where.textContent = shown.length === 0 ? "No rows" : `Rows ${offset + 1} to ${offset + shown.length}`;
      previous.disabled = offset === 0;
      next.disabled = page.length <= PAGE;
      previous.hidden = next.hidden = previous.disabled && next.disabled;
      bar.hidden = next.hidden && shown.length > 0;
      trouble.replaceChildren();
    } catch (error) {
      trouble.replaceChildren(problem(error));
    }
  }

  /** @param {number} at the row that was edited, which keeps the focus */
  async function reload(at) {
    const { scrollTop } = scroll;
    await show(offset);
    scroll.scrollTop = scrollTop;
    body.rows[at]?.querySelector("button")?.focus({ preventScroll: true });
  }

  show(0);
  return make("div", {}, trouble, scroll, bar);
}

/**
 * Renders the names and types of the columns.
 * @param {RowSource} source
 * @param {() => void} sorted called after the order has changed
 */
function header({ columns, types = [], order, sort, edit }, sorted) {
  const heads = columns.map((column, at) => {
    const head = make("th", { scope: "col", ariaSort: order?.column === column ? order.direction : null });
    const toggle = () => {
      const direction = head.ariaSort === null ? "ascending" : head.ariaSort === "ascending" ? "descending" : null;
      for (const other of heads) other.ariaSort = null;
      head.ariaSort = direction;
      sort?.(direction === null ? undefined : { column, direction });
      sorted();
    };
    head.append(sort === undefined ? column : button(column, toggle, { title: "Sort" }));
    if (types[at]) head.append(" ", make("span", { className: "type" }, types[at].toLowerCase()));
    return head;
  });
  return make("thead", {}, make("tr", {}, edit === undefined ? "" : make("td"), ...heads));
}

/**
 * Renders a row.
 * @param {RowSource} source
 * @param {Value[]} row
 * @param {() => void} edited
 */
function line({ columns, links, whole, edit, readOnly = [] }, row, edited) {
  const cells = columns.map((_, at) => {
    const shown = cell(row[at], async () => (whole === undefined ? row[at] : whole(row, at)));
    shown.append(...(links?.(row, at) ?? []));
    if (edit !== undefined && !readOnly[at]) shown.ondblclick = () => edit(row, at).then(edited);
    return shown;
  });
  if (edit === undefined) return make("tr", {}, ...cells);
  const opener = button("Edit", () => edit(row).then(edited), { title: "Or double-click a value" });
  return make("tr", {}, make("td", { className: "edit" }, opener), ...cells);
}

/**
 * Renders a value as a table cell.
 * @param {Value} value
 * @param {() => Promise<Value>} whole
 */
function cell(value, whole) {
  if (value === null) return make("td", { className: "null" }, "NULL");
  const text = asText(value);
  const start = beginning(text, SHORT).split("\n", 1)[0];
  const shown = make("td", { className: isNumber(value) ? "number" : "" }, start);
  if (start !== text) {
    const open = async () => showText(await whole().then(asText, (/** @type {Error} */ error) => error.message));
    shown.append(" ", button("…", open, { title: "The whole value", ariaLabel: "The whole value" }));
  }
  return shown;
}
