// Finds the browsers, starts Chromium, and opens the console in it.

import { execFileSync } from "node:child_process";
import { accessSync, constants } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { chromium } from "playwright-core";

/** The oldest Firefox that the manual supports. */
const FIREFOX_VERSION_MIN = 135;

/**
 * Finds a browser on the `PATH`, unless an environment variable names it.
 * @param {string} variable
 * @param {string[]} names
 */
function program(variable, names) {
  const places = (process.env.PATH ?? "").split(delimiter).flatMap((place) => names.map((name) => join(place, name)));
  const found = [process.env[variable] ?? "", ...places].find((place) => {
    try {
      accessSync(place, constants.X_OK);
      return place !== "";
    } catch {
      return false;
    }
  });
  if (found === undefined) throw new Error(`${names[0]} was not found: install it, or name it in ${variable}`);
  return found;
}

/** The path and the arguments of Chromium, as Debian, Fedora or Google name it. */
export function chromiumCommand() {
  const executablePath = program("CHROMIUM", ["chromium", "chromium-browser", "google-chrome"]);
  const args = [
    "--disable-gpu",
    "--disable-quic",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--no-proxy-server",
    "--host-resolver-rules=MAP *.test 127.0.0.1",
  ];
  return { executablePath, args };
}

/** The path of the system's Firefox, which must be one that the manual supports. */
export function firefoxPath() {
  const path = program("FIREFOX", ["firefox-esr", "firefox"]);
  const [version = "unknown"] = /\d[\d.]*/.exec(execFileSync(path, ["--version"], { encoding: "utf8" })) ?? [];
  if (Number.parseInt(version, 10) >= FIREFOX_VERSION_MIN) return path;
  throw new Error(
    `the console needs Firefox ${FIREFOX_VERSION_MIN} or later, and the version of ${path} is ${version}`,
  );
}

export function launch() {
  return chromium.launch(chromiumCommand());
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
  if (process.env.CONSOLE_SOURCE) await context.route(/\/console\/([\w-]+\.\w+)?(#.*)?$/, fromSource);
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

// When run directly, this file checks that Chromium starts or, with the argument `firefox`, that Firefox is installed.
if (process.argv[1] === fileURLToPath(import.meta.url)) {
  try {
    if (process.argv[2] === "firefox") firefoxPath();
    else await (await launch()).close();
  } catch (error) {
    console.error(String(error).split("\n", 1)[0]);
    process.exitCode = 1;
  }
}
