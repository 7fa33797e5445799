// Formats counts, sizes and times for display.

/**
 * A count with the singular or plural of its noun.
 * @param {number} count
 * @param {string} one
 * @param {string} [many]
 */
export function plural(count, one, many = `${one}s`) {
  return `${count.toLocaleString()} ${count === 1 ? one : many}`;
}

/**
 * A message as a sentence that another can follow. The messages of the node end without a full stop.
 * @param {string} message
 */
export function sentence(message) {
  return /[.?!]$/.test(message) ? message : `${message}.`;
}

const graphemes = new Intl.Segmenter();

/**
 * The beginning of a text. It never ends within what a reader sees as one character, such as an emoji.
 * @param {string} text
 * @param {number} length at most, in UTF-16 code units
 */
export function beginning(text, length) {
  return text.slice(0, characterStart(text, length));
}

/**
 * The offset at which the character at an offset begins.
 * @param {string} text
 * @param {number} offset
 */
export function characterStart(text, offset) {
  return graphemes.segment(text).containing(Math.max(0, offset))?.index ?? text.length;
}

/**
 * A text, or its beginning and an ellipsis.
 * @param {string} text
 * @param {number} length
 */
export function shortened(text, length) {
  return text.length > length ? `${beginning(text, length)}…` : text;
}

/**
 * Formats a size with its unit.
 * @param {number} count
 */
export function bytes(count) {
  const units = ["bytes", "kB", "MB", "GB", "TB"];
  const power = count < 1000 ? 0 : Math.min(units.length - 1, Math.floor(Math.log10(count) / 3));
  return `${(count / 1000 ** power).toFixed(power === 0 ? 0 : 1)} ${units[power]}`;
}

/**
 * Formats a duration in the largest unit that fits.
 * @param {number} seconds
 */
export function duration(seconds) {
  if (seconds < 1) return `${(seconds * 1000).toFixed(seconds < 0.01 ? 1 : 0)} ms`;
  if (seconds < 10) return `${seconds.toFixed(1)} s`;
  if (seconds < 120) return `${Math.floor(seconds)} s`;
  if (seconds < 7200) return `${Math.floor(seconds / 60)} min`;
  return seconds < 172_800 ? `${Math.floor(seconds / 3600)} h` : `${Math.floor(seconds / 86_400)} d`;
}

/**
 * Formats the age of an event.
 * @param {number} time in milliseconds since the epoch
 * @param {number} now by the same clock
 */
export function ago(time, now) {
  const seconds = Math.max(0, Math.floor((now - time) / 1000));
  return `${seconds < 10 ? `${seconds} s` : duration(seconds)} ago`;
}

/**
 * Formats a time in UTC, in a form that `rqctl` accepts.
 * @param {number} time in milliseconds since the epoch
 */
export function timestamp(time) {
  return `${new Date(time).toISOString().slice(0, 19)}Z`;
}
