// The first view: the verdict on the cluster, its nodes, how well the data is protected, and its recent past.

import { byId, make, redraw } from "./dom.js";
import { memberTable } from "./members.js";
import { subscribe } from "./monitor.js";
import * as past from "./past.js";
import { archive, backups } from "./protection.js";

/** @import { Observation } from "./monitor.js" */

const banner = byId("verdict", HTMLElement);
const body = byId("overview-body", HTMLElement);

/** Keeps the view up to date. */
export function start() {
  past.start();
  subscribe((seen) => {
    body.classList.toggle("stale", seen instanceof Error);
    if (seen instanceof Error) {
      showVerdict("bad", make("h2", {}, "The state of the cluster is unknown"), make("p", {}, seen.message));
      return;
    }
    draw(seen);
    past.update(seen.now);
  });
}

/** @param {Observation} seen */
function draw(seen) {
  const { state, detail, tone, problems } = seen.verdict;
  const items = problems.map(({ what, advice }) =>
    make("li", {}, make("p", {}, what), make("p", { className: "advice" }, advice)),
  );
  showVerdict(
    tone,
    make("h2", {}, make("strong", {}, state), `: ${detail}`),
    ...(items.length === 0 ? [] : [make("ul", {}, ...items)]),
  );
  redraw(
    byId("present", HTMLElement),
    memberTable("Nodes", seen),
    make("div", { className: "protection" }, backups(seen), archive(seen)),
  );
  body.hidden = false;
}

/**
 * Shows the verdict. An unchanged one is left alone, so that a screen reader does not repeat it.
 * @param {string} tone
 * @param {...HTMLElement} parts
 */
function showVerdict(tone, ...parts) {
  banner.dataset.tone = tone;
  if (banner.textContent !== parts.map((part) => part.textContent).join("")) banner.replaceChildren(...parts);
}
