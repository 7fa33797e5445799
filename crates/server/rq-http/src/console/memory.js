// Settings that the browser keeps between visits. The console also works without the browser's storage.

/** One origin may serve the consoles of several clusters under different paths. */
const KEY_PREFIX = `rq ${location.pathname} `;

/** @typedef {"localStorage" | "sessionStorage"} Scope The second lasts only as long as its tab. */

/**
 * @param {string} name
 * @param {Scope} [scope]
 * @returns {string | null}
 */
export function recall(name, scope = "localStorage") {
  try {
    return window[scope].getItem(KEY_PREFIX + name);
  } catch {
    return null;
  }
}

/**
 * @param {string} name
 * @param {string} text
 * @param {Scope} [scope]
 */
export function remember(name, text, scope = "localStorage") {
  try {
    window[scope].setItem(KEY_PREFIX + name, text);
  } catch {
    // Storage is disabled or full: the choice holds until the page is closed.
  }
}

/**
 * Remembers the selected option of a list.
 * @param {HTMLSelectElement} list
 */
export function rememberChoice(list) {
  const known = recall(list.id);
  if (known !== null && [...list.options].some((option) => option.value === known)) list.value = known;
  list.addEventListener("change", () => remember(list.id, list.value));
}
