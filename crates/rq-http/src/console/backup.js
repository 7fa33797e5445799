// Backups and restores. Neither passes through the memory of the page.

import { call, explain, Failure, HEADERS } from "./api.js";
import { bytes } from "./cluster.js";
import { ask } from "./dialogs.js";
import { byId } from "./dom.js";
import { rows } from "./tables.js";

/** What must be typed before the database is replaced. */
const WORD = "replace";

const form = byId("backup-form-of", HTMLSelectElement);
const packed = byId("backup-packed", HTMLSelectElement);
const here = byId("backup-here", HTMLInputElement);
const tables = byId("backup-tables", HTMLInputElement);
const frame = byId("download", HTMLIFrameElement);
const backupSaid = byId("backup-said", HTMLElement);

const file = byId("restore-file", HTMLInputElement);
const bar = byId("restore-progress", HTMLProgressElement);
const stop = byId("restore-stop", HTMLButtonElement);
const restoreSaid = byId("restore-said", HTMLElement);

/** Makes both forms work. */
export function start() {
  form.addEventListener("change", () => {
    byId("backup-tables-label", HTMLElement).hidden = form.value !== "fmt=sql";
  });
  byId("backup-form", HTMLFormElement).addEventListener("submit", (event) => {
    event.preventDefault();
    backup();
  });
  // The frame gets a page only if there is no file to download: the node's reason.
  frame.addEventListener("load", () => {
    const reason = frame.contentDocument?.body?.textContent;
    if (frame.src !== "") backupSaid.textContent = explain("db/backup", 0, reason ?? "");
  });
  byId("restore-form", HTMLFormElement).addEventListener("submit", (event) => {
    event.preventDefault();
    restore();
  });
}

/**
 * Whether the user may use a path, without using it: permissions are checked before the method is.
 * @param {string} path
 * @param {string} method one that the path doesn't take
 */
async function mayUse(path, method) {
  await call(path, { method }).catch((error) => {
    if (!(error instanceof Failure) || error.status !== 405) throw error;
  });
}

/** Refuses names that are no tables: the node would leave them out without a word. Who may not read cannot be told. */
async function checkTables() {
  const names = tables.value.split(",").map((name) => name.trim());
  const known = await rows("SELECT name FROM sqlite_schema").catch(() => undefined);
  const unknown = names.find((name) => name !== "" && known?.values.every(([table]) => table !== name));
  if (unknown !== undefined) throw new Error(`There is no table ${unknown}. Capital letters count.`);
}

/** Has the browser download a backup like any other file. */
async function backup() {
  backupSaid.textContent = "The node copies its database. The browser then shows the download.";
  try {
    await mayUse("db/backup", "POST");
    if (form.value === "fmt=sql") await checkTables();
  } catch (error) {
    backupSaid.textContent = String(/** @type {Error} */ (error).message);
    return;
  }
  const isText = form.value === "fmt=sql";
  const parameters = [form.value, packed.value, here.checked ? "noleader" : ""];
  if (isText && tables.value.trim() !== "") parameters.push(`tables=${encodeURIComponent(tables.value.trim())}`);
  const time = new Date().toISOString().slice(0, 19).replaceAll(":", "");
  const ending = (isText ? ".sql" : ".sqlite") + { "": "", compress: ".gz", "compress=zstd": ".zst" }[packed.value];
  // What stands behind the path only names the file.
  frame.src = `../db/backup/${time}${ending}?${parameters.filter((parameter) => parameter !== "").join("&")}`;
}

/** Sends a file, and shows how far it is. */
async function restore() {
  const [chosen] = file.files ?? [];
  if (chosen === undefined) return;
  const start = await chosen.slice(0, 16).text();
  const effect = start.startsWith("SQLite format 3")
    ? "takes the place of the whole database, on all nodes. What is there now is lost."
    : "is run if it is SQL text. If it is a packed SQLite file, it takes the place of the whole database, on all nodes.";
  if (!(await ask(`${chosen.name} (${bytes(chosen.size)}) ${effect}`, WORD))) return;
  try {
    restoreSaid.textContent = "";
    await mayUse("db/load", "GET");
    restoreSaid.textContent = await send(chosen);
  } catch (error) {
    restoreSaid.textContent = String(/** @type {Error} */ (error).message);
  }
  bar.hidden = true;
  stop.hidden = true;
}

/**
 * Sends a file to be loaded. Only this kind of request tells how much of it is sent.
 * @param {File} content
 * @returns {Promise<string>} what came of it
 */
function send(content) {
  const request = new XMLHttpRequest();
  /**
   * @param {string} text
   * @param {number} done
   * @param {number} of
   */
  const say = (text, done, of) => {
    restoreSaid.textContent = `${text} ${bytes(done)} of ${bytes(of)}`;
    bar.max = of;
    bar.value = done;
  };
  request.open("POST", "../db/load");
  for (const [name, value] of Object.entries(HEADERS)) request.setRequestHeader(name, value);
  // With this the node says how far it is.
  request.setRequestHeader("Accept", "application/x-ndjson");
  request.setRequestHeader("Content-Type", "application/octet-stream");
  request.upload.addEventListener("progress", ({ loaded, total }) => say("Sent to this node:", loaded, total));
  request.addEventListener("progress", () => {
    const { stage, bytes: done, of } = last(request.responseText);
    if (stage === "sending") say("Sent to the cluster:", done, of);
    if (stage === "checking") restoreSaid.textContent = "The node checks the file …";
  });
  bar.removeAttribute("value");
  bar.hidden = false;
  stop.hidden = false;
  stop.onclick = () => request.abort();
  return new Promise((resolve, reject) => {
    request.addEventListener("abort", () =>
      reject(new Failure("Stopped. The database was not replaced if this came before the end.")),
    );
    request.addEventListener("error", () =>
      reject(new Failure("The connection broke. Look at the tables before trying again.")),
    );
    request.addEventListener("load", () => {
      const { responseText: body, status } = request;
      const { stage, error, results = [] } = status === 200 ? last(body) : {};
      const failed = error ?? results.find((/** @type {{error?: string}} */ result) => result.error)?.error;
      if (status !== 200) reject(new Failure(explain("db/load", status, body), status));
      else if (failed !== undefined) reject(new Failure(`The node refused: ${failed}`));
      else
        resolve(
          stage === "done"
            ? "Done: the database is the one of the file, on all nodes."
            : "Done: the statements were run.",
        );
    });
    request.send(content);
  });
}

/**
 * The last whole line of JSON.
 * @param {string} text
 */
function last(text) {
  return JSON.parse(text.trim().split("\n").at(-1) || "{}");
}
