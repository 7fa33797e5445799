// Settings kept in local storage between visits. The console also works without local storage.

/** One origin may serve the consoles of several clusters under different paths. */
const KEY_PREFIX = `rq ${location.pathname} `;

/**
 * @param {string} name
 * @returns {string | null}
 */
export function recall(name) {
  try {
    return localStorage.getItem(KEY_PREFIX + name);
  } catch {
    return null;
  }
}

/**
 * @param {string} name
 * @param {string} text
 */
export function remember(name, text) {
  try {
    localStorage.setItem(KEY_PREFIX + name, text);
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
