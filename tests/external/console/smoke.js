// Uses every view once, on an empty database, and only through the page. `CONSOLE` is the console's URL. Optionally,
// `CONSOLE_BROWSER` is `firefox`, and `CONSOLE_USER` and `CONSOLE_PASSWORD` are the login.
//
// This scenario uses Puppeteer, because Playwright supports only its own build of Firefox.

import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import puppeteer from "puppeteer-core";
import { chromiumCommand, firefoxPath } from "./browser.js";
import { BIG, eventually, MARKUP } from "./fixture.js";

const {
  CONSOLE = "http://localhost:4001/console/",
  CONSOLE_BROWSER,
  CONSOLE_USER,
  CONSOLE_PASSWORD = "",
} = process.env;

const downloads = await mkdtemp(join(tmpdir(), "rq-console-"));
after(() => rm(downloads, { recursive: true }));
const browser = await launch();
after(() => browser.close());
const context = await browser.createBrowserContext({ downloadBehavior: { policy: "allow", downloadPath: downloads } });
const page = await context.newPage();

function launch() {
  if (CONSOLE_BROWSER === "firefox") return puppeteer.launch({ browser: "firefox", executablePath: firefoxPath() });
  const { executablePath, args } = chromiumCommand();
  // The test's own CA has issued the proxy's certificate. Chromium's sandbox does not work for root.
  return puppeteer.launch({ executablePath, args: [...args, "--no-sandbox"], acceptInsecureCerts: true });
}

/** @param {string} selector */
const click = (selector) => page.locator(selector).click();
/** @param {string} view */
const show = (view) => click(`#views a[href="#${view}"]`);

/**
 * Waits until the rendered text of an element contains a text. Each run of white space counts as one space.
 * @param {string} selector
 * @param {string} expected
 */
function shows(selector, expected) {
  return eventually(async () => {
    // biome-ignore lint/performance/useDomNodeTextContent: hidden text must not count.
    const shown = await page.$eval(selector, (element) => /** @type {HTMLElement} */ (element).innerText);
    assert.ok(shown.replace(/\s+/g, " ").includes(expected), `${selector} lacks ${expected}: ${shown}`);
  });
}

/**
 * Replaces the text of a field with the keyboard.
 * @param {string} selector
 * @param {string} text
 */
async function enter(selector, text) {
  await click(selector);
  await page.$eval(selector, (field) => /** @type {HTMLInputElement} */ (field).select());
  await page.keyboard.type(text);
}

/**
 * Runs a script in the editor, and waits for a text among its results.
 * @param {string} sql
 * @param {string} expected
 */
async function run(sql, expected) {
  await show("sql");
  await enter("#statements", sql);
  await click("#run");
  await shows("#results", expected);
  await page.waitForSelector("#stop:disabled");
}

/**
 * Waits until the browser has saved a file with this extension and this beginning, and returns its path.
 * @param {string} extension
 * @param {string} beginning
 */
async function downloaded(extension, beginning) {
  const path = await eventually(async () => {
    const found = join(downloads, (await readdir(downloads)).find((name) => name.endsWith(extension)) ?? "missing");
    assert.equal((await readFile(found, "latin1")).slice(0, beginning.length), beginning);
    return found;
  });
  return String(path);
}

async function watch() {
  await shows("#verdict", "is the leader");
  await shows("#past", "Size");
  await show("cluster");
  await shows("#members", "Leader");
}

async function runTransaction() {
  await run("CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT, rate REAL)", "Done");
  await run(`BEGIN; INSERT INTO notes VALUES (${BIG}, '${MARKUP}', 2.0)`, "1 row changed");
  await run("SELECT * FROM notes", `${BIG} ${MARKUP} 2.0`);
  await click("#results ::-p-text(Export JSON)");
  await downloaded(".json", `[{"id":${BIG},"text":"${MARKUP}","rate":2.0}]`);

  await show("activity");
  await shows("#open-transactions", "SELECT * FROM notes");
  await click("#commit");
  await page.waitForSelector("#transaction-bar", { hidden: true });
}

async function editRow() {
  await show("tables");
  await shows("#table", `${BIG} ${MARKUP} 2.0`);
  await click("#table .edit button");
  await enter("#cell-value:enabled", "edited");
  await click("#cell-run");
  await shows("#table", `${BIG} edited 2.0`);

  await show("history");
  await click("#history-list ::-p-text(notes: 1 updated)");
  await shows("#history-list", "text = 'edited'");
  await shows("#history-list", `--host ${new URL(CONSOLE).origin}${CONSOLE_USER ? ` --user ${CONSOLE_USER}` : ""} `);
}

async function followChanges() {
  await show("changes");
  await click("#changes-switch");
  await shows("#changes-status", "Waiting for changes");
  await run("INSERT INTO notes VALUES (1, 'followed', 0.5)", "1 row changed");
  await show("changes");
  await shows("#changes-list", "followed");
  await click("#changes-switch");
}

async function backUpAndRestore() {
  await show("backup");
  await click("#backup-form button");
  await shows("#backup-status", "Done: the node has created the backup.");
  const backup = await downloaded(".sqlite", "SQLite format 3");

  await run("ALTER TABLE notes RENAME TO moved", "Done");
  await show("backup");
  await (await page.$("input#restore-file"))?.uploadFile(backup);
  await click("#restore-form button");
  await enter("#question-answer", "replace");
  await click("#question-yes");
  await shows("#restore-status", "Done: the database was replaced");
  await show("tables");
  await shows("#table-list", "notes 2");
}

test("every view works", async () => {
  /** @type {string[]} */
  const faults = [];
  page.on("pageerror", (error) => faults.push(String(error)));
  page.on("console", (message) => {
    if (/Content.Security.Policy/.test(message.text())) faults.push(message.text());
  });
  if (CONSOLE_USER) await page.authenticate({ username: CONSOLE_USER, password: CONSOLE_PASSWORD });
  await page.setViewport({ width: 1280, height: 800 });
  await page.goto(CONSOLE);

  for (const part of [watch, runTransaction, editRow, followChanges, backUpAndRestore]) await part();
  assert.deepEqual(faults, []);
});
