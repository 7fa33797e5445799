// Finds and creates elements. Strings always become text nodes: nothing here parses markup.

/**
 * Returns the element with this id, which must be of the given class.
 * @template {HTMLElement} T
 * @param {string} id
 * @param {new () => T} kind
 * @returns {T}
 */
export function byId(id, kind) {
  const found = document.getElementById(id);
  if (found instanceof kind) return found;
  throw new Error(`the page has no ${kind.name} with the id ${id}`);
}

/**
 * Creates an element with these properties and contents.
 * @template {keyof HTMLElementTagNameMap} T
 * @param {T} tag
 * @param {Partial<HTMLElementTagNameMap[T]>} [properties]
 * @param {...(Node | string)} contents
 * @returns {HTMLElementTagNameMap[T]}
 */
export function make(tag, properties = {}, ...contents) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...contents);
  return made;
}

/**
 * Renders an error message.
 * @param {unknown} error
 */
export function problem(error) {
  const text = error instanceof Error ? error.message : String(error);
  return make("p", { className: "problem", role: "alert" }, text);
}

/**
 * Renders a list of names and values.
 * @param {[string, Node | string][]} rows
 */
export function facts(rows) {
  const list = make("dl");
  for (const [name, value] of rows) list.append(make("div", {}, make("dt", {}, name), make("dd", {}, value)));
  return list;
}

/**
 * Creates an SVG element with these attributes and contents.
 * @param {keyof SVGElementTagNameMap} tag
 * @param {Record<string, string | number>} attributes
 * @param {...(Node | string)} contents
 */
export function shape(tag, attributes, ...contents) {
  const made = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, String(value));
  made.append(...contents);
  return made;
}

/**
 * Creates a button that does not submit its form.
 * @param {string} text
 * @param {() => unknown} onclick
 * @param {Partial<HTMLButtonElement>} [properties]
 */
export function button(text, onclick, properties = {}) {
  return make("button", { type: "button", onclick, ...properties }, text);
}

/**
 * Renders a remark in small print.
 * @param {...(Node | string)} contents
 */
export function hint(...contents) {
  return make("p", { className: "hint" }, ...contents);
}

/**
 * Renders a table of records. On a narrow screen, each row becomes a card.
 * @param {string} label
 * @param {string[]} heads
 * @param {(Node | string)[][]} rows the first cell of each names it
 */
export function records(label, heads, rows) {
  const line = (/** @type {(Node | string)[]} */ [name, ...rest]) => {
    const cells = rest.map((content, at) => {
      const cell = make("td", {}, content);
      cell.dataset.label = heads[at + 1];
      return cell;
    });
    return make("tr", {}, make("th", { scope: "row" }, name), ...cells);
  };
  const head = make("thead", {}, make("tr", {}, ...heads.map((text) => make("th", { scope: "col" }, text))));
  const table = make("table", {}, head, make("tbody", {}, ...rows.map(line)));
  return make("div", { className: "records", role: "region", ariaLabel: label }, table);
}

/**
 * Replaces the contents of a live part of the page, unless the user is pressing or selecting something in it. A focused
 * link or button passes the focus to its successor.
 * @param {HTMLElement} place
 * @param {...(Node | string)} contents
 */
export function redraw(place, ...contents) {
  const selection = getSelection();
  if (place.matches(":active") || (selection?.type === "Range" && place.contains(selection.anchorNode))) return;
  const name = (/** @type {Element} */ part) =>
    `${part.closest("tr")?.firstElementChild?.textContent} ${part.textContent}`;
  const { activeElement } = document;
  const focused = activeElement !== null && place.contains(activeElement) ? name(activeElement) : undefined;
  place.replaceChildren(...contents);
  for (const part of place.querySelectorAll("a, button")) {
    if (part instanceof HTMLElement && name(part) === focused) part.focus({ preventScroll: true });
  }
}
