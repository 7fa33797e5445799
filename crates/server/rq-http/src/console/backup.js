// Backups and restores. Neither passes through the memory of the page.

import { call, explain, Failure, HEADERS } from "./api.js";
import { ask } from "./dialogs.js";
import { byId } from "./dom.js";
import { bytes } from "./format.js";
import { unknownTables } from "./schema.js";

/** What must be typed before the database is replaced. */
const CONFIRMATION = "replace";
/** A page cannot observe a download. It sets this cookie, and the response that carries the backup deletes it. */
const PENDING = "rq-backup=pending";
/** How often the cookie is checked, in milliseconds. */
const PENDING_POLL = 200;

const form = byId("backup-form-of", HTMLSelectElement);
const compression = byId("backup-compression", HTMLSelectElement);
const here = byId("backup-here", HTMLInputElement);
const tables = byId("backup-tables", HTMLInputElement);
const frame = byId("download", HTMLIFrameElement);
const backupStatus = byId("backup-status", HTMLElement);

const file = byId("restore-file", HTMLInputElement);
const bar = byId("restore-progress", HTMLProgressElement);
const stop = byId("restore-stop", HTMLButtonElement);
const restoreStatus = byId("restore-status", HTMLElement);

/** @type {ReturnType<typeof setInterval> | undefined} Checks whether the requested backup is ready. */
let watching;

/** Initializes both forms. */
export function start() {
  form.addEventListener("change", () => {
    byId("backup-tables-label", HTMLElement).hidden = form.value !== "fmt=sql";
  });
  byId("backup-form", HTMLFormElement).addEventListener("submit", (event) => {
    event.preventDefault();
    backup();
  });
  // The frame loads a page only if the backup failed. The page holds the error message.
  frame.addEventListener("load", () => {
    clearInterval(watching);
    const reason = frame.contentDocument?.body?.textContent;
    if (frame.src !== "") backupStatus.textContent = explain("db/backup", 0, reason ?? "");
  });
  byId("restore-form", HTMLFormElement).addEventListener("submit", (event) => {
    event.preventDefault();
    restore();
  });
}

/**
 * Checks the permission for a path without side effects: the node checks permissions before the method.
 * @param {string} path
 * @param {string} method a method that the path does not accept
 */
async function checkPermission(path, method) {
  await call(path, { method }).catch((error) => {
    if (!(error instanceof Failure) || error.status !== 405) throw error;
  });
}

/** Starts the download of a backup. */
async function backup() {
  const isText = form.value === "fmt=sql";
  clearInterval(watching);
  backupStatus.textContent = "The node is creating the backup. The download starts when it is ready.";
  try {
    await checkPermission("db/backup", "POST");
    const [unknown] = isText ? await unknownTables(tables.value) : [];
    if (unknown !== undefined) throw new Error(`There is no table ${unknown}.`);
  } catch (error) {
    backupStatus.textContent = String(/** @type {Error} */ (error).message);
    return;
  }

  const parameters = [form.value, compression.value, here.checked ? "noleader" : ""];
  if (isText && tables.value.trim() !== "") parameters.push(`tables=${encodeURIComponent(tables.value.trim())}`);
  const time = new Date().toISOString().slice(0, 19).replaceAll(":", "");
  const suffix =
    (isText ? ".sql" : ".sqlite") + { "": "", compress: ".gz", "compress=zstd": ".zst" }[compression.value];
  announceWhenReady(time + suffix);
  // The last path segment only names the downloaded file.
  frame.src = `../db/backup/${time}${suffix}?${parameters.filter((parameter) => parameter !== "").join("&")}`;
}

/**
 * Reports when the node has created the backup that is about to be requested.
 * @param {string} name of its file
 */
function announceWhenReady(name) {
  const isPending = () => document.cookie.split("; ").includes(PENDING);
  // biome-ignore lint/suspicious/noDocumentCookie: the Cookie Store API needs HTTPS.
  document.cookie = `${PENDING}; Path=/; SameSite=Strict`;
  if (!isPending()) {
    backupStatus.textContent = `The backup was requested. It appears among the browser's downloads as ${name}.`;
    return;
  }
  clearInterval(watching);
  watching = setInterval(() => {
    if (isPending()) return;
    clearInterval(watching);
    backupStatus.textContent = `Done: the node has created the backup. The browser's downloads show when ${name} is saved.`;
  }, PENDING_POLL);
}

/** Uploads a file, and shows the progress. */
async function restore() {
  const [chosen] = file.files ?? [];
  if (chosen === undefined) return;
  const start = await chosen.slice(0, 16).text();
  const effect = start.startsWith("SQLite format 3")
    ? "replaces the whole database on all nodes. The current data will be lost."
    : "is run if it is a SQL script. If it is a compressed SQLite file, it replaces the whole database on all nodes.";
  if (!(await ask(`${chosen.name} (${bytes(chosen.size)}) ${effect}`, CONFIRMATION))) return;
  try {
    restoreStatus.textContent = "";
    await checkPermission("db/load", "GET");
    restoreStatus.textContent = await send(chosen);
  } catch (error) {
    restoreStatus.textContent = String(/** @type {Error} */ (error).message);
  }
  bar.hidden = true;
  stop.hidden = true;
}

/**
 * Uploads a file to be loaded. Unlike fetch, XMLHttpRequest reports upload progress.
 * @param {File} content
 * @returns {Promise<string>} the outcome
 */
function send(content) {
  const request = new XMLHttpRequest();
  /**
   * @param {string} text
   * @param {number} done
   * @param {number} of
   */
  const say = (text, done, of) => {
    restoreStatus.textContent = `${text} ${bytes(done)} of ${bytes(of)}`;
    bar.max = of;
    bar.value = done;
  };
  request.open("POST", "../db/load");
  for (const [name, value] of Object.entries(HEADERS)) request.setRequestHeader(name, value);
  // Asks the node for progress reports.
  request.setRequestHeader("Accept", "application/x-ndjson");
  request.setRequestHeader("Content-Type", "application/octet-stream");
  request.upload.addEventListener("progress", ({ loaded, total }) => say("Sent to this node:", loaded, total));
  request.addEventListener("progress", () => {
    const { stage, bytes: done, of } = last(request.responseText);
    if (stage === "sending") say("Sent to the cluster:", done, of);
    if (stage === "checking") restoreStatus.textContent = "Checking the file …";
  });
  bar.removeAttribute("value");
  bar.hidden = false;
  stop.hidden = false;
  stop.onclick = () => request.abort();
  return new Promise((resolve, reject) => {
    request.addEventListener("abort", () =>
      reject(new Failure("Stopped. The database was not replaced, unless the upload had already finished.")),
    );
    request.addEventListener("error", () =>
      reject(new Failure("The connection was lost. Check the tables before trying again.")),
    );
    request.addEventListener("load", () => {
      const { responseText: body, status } = request;
      const { stage, error, results = [] } = status === 200 ? last(body) : {};
      const failed = error ?? results.find((/** @type {{error?: string}} */ result) => result.error)?.error;
      if (status !== 200) reject(new Failure(explain("db/load", status, body), status));
      else if (failed !== undefined) reject(new Failure(`The request failed: ${failed}`));
      else
        resolve(stage === "done" ? "Done: the database was replaced on all nodes." : "Done: the statements were run.");
    });
    request.send(content);
  });
}

/**
 * Parses the last line of a JSON stream.
 * @param {string} text
 */
function last(text) {
  return JSON.parse(text.trim().split("\n").at(-1) || "{}");
}
