// The table of the cluster's members.

import { make, records } from "./dom.js";
import { bytes, duration, plural } from "./format.js";
import { lag } from "./monitor.js";

/** @import { Member, Observation } from "./monitor.js" */

/**
 * Renders the members with their roles, lag and round-trip times.
 * @param {string} label
 * @param {Observation} seen
 * @param {(member: Member) => HTMLElement} [actions] renders a further column
 */
export function memberTable(label, { status, members }, actions) {
  const heads = ["Node", "Role", "Lag", "Round trip", "Free disk space", "Internode address"];
  const rows = members.map((member) => {
    const { id, addr, rtt, free_bytes } = member;
    const behind = lag(member, members);
    const cells = [
      consoleLink(member, id),
      role(member),
      behind === undefined ? "–" : behind === 0 ? "none" : plural(behind, "entry", "entries"),
      id === status.store.node_id ? "this node" : rtt === undefined ? "–" : duration(rtt),
      free_bytes === undefined ? "–" : bytes(free_bytes),
      addr,
    ];
    return actions === undefined ? cells : [...cells, actions(member)];
  });
  return records(label, actions === undefined ? heads : [...heads, ""], rows);
}

/**
 * Links to a member's console.
 * @param {Member} member
 * @param {string} text
 */
export function consoleLink({ api_addr = "" }, text) {
  // Only the address of a web page may become a link.
  return /^https?:/.test(api_addr) ? make("a", { href: `${api_addr}/console/` }, text) : text;
}

/** @param {Member} member */
function role({ reachable, leader, voter, error = "" }) {
  if (!reachable) return make("span", { className: "badge bad", title: error }, "Unreachable");
  return make(
    "span",
    { className: leader ? "badge good" : "badge" },
    leader ? "Leader" : voter ? "Follower" : "Read replica",
  );
}
