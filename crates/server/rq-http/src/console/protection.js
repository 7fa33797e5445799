// How well the data is protected: the last verified backup, and the archive's restorable range.

import { showText } from "./dialogs.js";
import { button, hint, make, shape } from "./dom.js";
import { ago, plural, timestamp } from "./format.js";
import { consoleLink } from "./members.js";

/** @import { Observation } from "./monitor.js" */

/** The width of the timeline's drawing, and the least width of a gap in it. */
const [WIDTH, NARROWEST] = [1000, 4];

/**
 * Renders the state of automatic backups, or else the last backup that a client has taken.
 * @param {Observation} seen
 */
export function backups(seen) {
  const { now } = seen;
  const statuses = [seen.status, ...seen.members.flatMap(({ status }) => status ?? [])];
  const automatic = statuses.flatMap(({ auto_backups }) => auto_backups ?? []);
  if (automatic.length === 0) {
    const taken = latest(statuses.map((status) => status.last_backup_time));
    return card(
      "Backups",
      taken > 0 ? `Taken by a client ${ago(taken, now)}` : "None known",
      hint("A node knows only the backups that it has served since it started, and not whether they were verified."),
      hint("For automatic backups, start every node with ", code("-auto-backup"), "."),
    );
  }
  // Each node knows the last backup as of the time when it was the leader.
  const uploaded = latest(automatic.map((it) => it.last_upload_time));
  const verified = latest(automatic.map((it) => it.last_verified_time));
  if (uploaded === 0) return card("Backups", "None known", ...seeLeader(seen, "makes the backups"));
  return card(
    "Backups",
    verified > 0 ? `Verified ${ago(verified, now)}` : "Not verified",
    hint(`Last upload ${ago(uploaded, now)}. An unchanged database is not uploaded again.`),
    ...(verified > 0 ? [] : [hint("Set ", code('"verify": true'), " to read each backup back and check it.")]),
    ...seeLeader(seen, "makes the backups"),
  );
}

/**
 * The latest of some times, in milliseconds since the epoch; 0 if there is none.
 * @param {(string | undefined)[]} times
 */
function latest(times) {
  // Before the first backup, its time is in the year 1.
  return Math.max(0, ...times.map((time) => Date.parse(time ?? "") || 0));
}

/**
 * Renders the state of the archive, as the leader reports it.
 * @param {Observation} seen
 */
export function archive(seen) {
  const title = "Point-in-time recovery";
  const ofLeader = seen.members.find(({ leader }) => leader)?.status;
  const status = ofLeader?.archive === undefined ? seen.status : ofLeader;
  // The times in a status are those of its node's clock.
  const now = Date.parse(status.node.current_time);
  if (status.archive === undefined) {
    return card(
      title,
      "No archive",
      hint("Start every node with ", code("-archive"), " to restore to a point in time."),
    );
  }
  const { url, writing, restorable, behind_since, proof } = status.archive;
  const tested = proof.time ? `Verified by a restore test ${ago(Date.parse(proof.time), now)}` : "No restore test yet";
  const omitted = proof.checksums_only ? ". For lack of disk space, only checksums are compared now" : "";
  const details = hint(`${tested}${omitted}. Archive: `, code(url));
  if (!writing)
    return card(title, "No node reports that it writes the archive", details, ...seeLeader(seen, "writes the archive"));
  if (!restorable) return card(title, "The restorable range is not known yet", details);
  const since = Date.parse(restorable.since);
  // A short delay is normal under load.
  const until = now - Date.parse(behind_since) >= 2000 ? Date.parse(behind_since) : now;
  /** @type {number[][]} */
  const gaps = restorable.gaps.map((/** @type {{since: string, until: string}} */ gap) =>
    [gap.since, gap.until].map(Date.parse),
  );
  return card(
    title,
    `Restorable from ${ago(since, now)} until ${until === now ? "now" : ago(until, now)}`,
    timeline(since, until, now, gaps),
    make("div", { className: "x-axis" }, make("span", {}, timestamp(since)), make("span", {}, "now")),
    ...(gaps.length === 0 ? [] : [gapDetails(gaps)]),
    details,
  );
}

/** @param {number[]} gap */
function describeGap([from, to]) {
  return `No restore points between ${timestamp(from)} and ${timestamp(to)}`;
}

/**
 * Renders the number of gaps, with a button for their times.
 * @param {number[][]} gaps
 */
function gapDetails(gaps) {
  const show = button("Details", () => showText(gaps.map(describeGap).join("\n")));
  return hint(`${plural(gaps.length, "gap")} without restore points `, show);
}

/**
 * Draws the time from `since` to `now` as a bar, filled where it can be restored.
 * @param {number} since
 * @param {number} until
 * @param {number} now
 * @param {number[][]} gaps
 */
function timeline(since, until, now, gaps) {
  const x = (/** @type {number} */ time) => (WIDTH * Math.max(0, time - since)) / Math.max(1, now - since);
  const part = (/** @type {string} */ kind, /** @type {number[]} */ [from, to]) => {
    const width = Math.max(NARROWEST, x(to) - x(from));
    const tooltip = kind === "gap" ? [shape("title", {}, describeGap([from, to]))] : [];
    return shape("rect", { class: kind, x: Math.min(x(from), WIDTH - width), width, height: 1 }, ...tooltip);
  };
  const box = { class: "timeline", viewBox: `0 0 ${WIDTH} 1`, preserveAspectRatio: "none", "aria-hidden": "true" };
  return shape("svg", box, part("restorable", [since, until]), ...gaps.map((gap) => part("gap", gap)));
}

/**
 * Refers to the leader's console, if its status is unavailable here.
 * @param {Observation} seen
 * @param {string} work what only the leader does
 */
function seeLeader({ members }, work) {
  const leader = members.find((member) => member.leader && member.status === undefined);
  return leader === undefined ? [] : [hint(`The leader ${work}: see `, consoleLink(leader, `node ${leader.id}`), ".")];
}

/**
 * @param {string} title
 * @param {string} summary
 * @param {...Element} details
 */
function card(title, summary, ...details) {
  const top = [make("h3", {}, title), make("p", { className: "summary" }, summary)];
  return make("section", { className: "card", ariaLabel: title }, ...top, ...details);
}

/** @param {string} text */
function code(text) {
  return make("code", {}, text);
}
