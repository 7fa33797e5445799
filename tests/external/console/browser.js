// Starts Chromium, and opens the console in it.

import { accessSync, constants } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";

/** Chromium as Debian, Fedora or Google name it; `CHROMIUM` names another one. */
function program() {
  const names = ["chromium", "chromium-browser", "google-chrome"];
  const places = (process.env.PATH ?? "").split(delimiter).flatMap((place) => names.map((name) => join(place, name)));
  return [process.env.CHROMIUM ?? "", ...places].find((place) => {
    try {
      accessSync(place, constants.X_OK);
      return place !== "";
    } catch {
      return false;
    }
  });
}

export function launch() {
  const executablePath = program();
  if (executablePath === undefined) throw new Error("no Chromium was found: install it, or name it in CHROMIUM");
  const args = [
    "--disable-gpu",
    "--disable-quic",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--no-proxy-server",
    "--host-resolver-rules=MAP *.test 127.0.0.1",
  ];
  return chromium.launch({ executablePath, args });
}

/**
 * Serves a file of the console from the source tree, so that a change can be tried without rebuilding the node.
 * @param {import("playwright-core").Route} route
 */
function fromSource(route) {
  const name = new URL(route.request().url()).pathname.split("/").at(-1) || "index.html";
  return route.fulfill({ path: join(import.meta.dirname, "../../../crates/server/rq-http/src/console", name) });
}

/**
 * Opens the console, and notes what it must never do: fail, ask others than its node, run what is in the database.
 * @param {import("playwright-core").Browser} browser
 * @param {string} console its address
 * @param {import("playwright-core").BrowserContextOptions} [options]
 */
export async function open(browser, console, options) {
  const context = await browser.newContext(options);
  if (process.env.CONSOLE_SOURCE) await context.route(/\/console\/[^/]*$/, fromSource);
  const page = await context.newPage();
  /** @type {string[]} */
  const faults = [];
  page.on("pageerror", (error) => faults.push(error.message));
  page.on("dialog", (dialog) => {
    faults.push(dialog.message());
    dialog.dismiss();
  });
  page.on("console", (message) => {
    if (message.text().includes("Content Security Policy")) faults.push(message.text());
  });
  page.on("request", (request) => {
    const { origin, protocol } = new URL(request.url());
    if (protocol !== "blob:" && origin !== new URL(console).origin) faults.push(request.url());
  });
  await page.goto(console);
  return { page, faults };
}

// When run directly, this file checks that a browser starts.
if (process.argv[1] === fileURLToPath(import.meta.url)) {
  try {
    await (await launch()).close();
  } catch (error) {
    console.error(String(error).split("\n", 1)[0]);
    process.exitCode = 1;
  }
}
