// The bar that shows the editor's open transaction above every view, and ends it.

import { byId } from "./dom.js";
import { plural } from "./format.js";
import { poller } from "./poll.js";
import { check, close, transaction } from "./session.js";

const bar = byId("transaction-bar", HTMLElement);
const commit = byId("commit", HTMLButtonElement);
const rollBack = byId("roll-back", HTMLButtonElement);

/**
 * Initializes the bar.
 * @param {(statement: string) => void} run runs a statement as the editor does
 */
export function start(run) {
  commit.addEventListener("click", () => run("COMMIT"));
  rollBack.addEventListener("click", () => run("ROLLBACK"));
  poller(async () => {
    // The buttons are disabled while a statement is running.
    if (transaction.state !== "open" || commit.disabled) return;
    await check();
    if (transaction.state !== "open") show(commit.disabled);
  }).start();
  window.addEventListener("beforeunload", (event) => {
    if (transaction.state === "open") event.preventDefault();
  });
  window.addEventListener("pagehide", () => {
    close();
    // The browser may show this page again from its cache.
    if (transaction.state !== "none") transaction.state = "lost";
    show(false);
  });
}

/**
 * Shows the state of the transaction.
 * @param {boolean} isBusy whether a statement is running
 */
export function show(isBusy) {
  const { state, began, statements } = transaction;
  const texts = {
    none: "",
    open: `${plural(statements, "statement")} since ${began.toLocaleTimeString()}. Only the editor sees its changes until you commit.`,
    aborted: "None of its changes were committed. Roll it back, then run it again.",
    lost: "Its session has ended. Roll it back to continue.",
  };
  bar.hidden = state === "none";
  bar.dataset.tone = state === "open" ? "warning" : "bad";
  byId("transaction-state", HTMLElement).textContent = `Transaction ${state}`;
  byId("transaction-text", HTMLElement).textContent = texts[state];
  commit.hidden = state !== "open";
  commit.disabled = rollBack.disabled = isBusy;
  byId("transaction", HTMLInputElement).disabled = state !== "none";
}
