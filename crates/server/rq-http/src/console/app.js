// The console: selects the view from the URL, and shows which node this is.

import * as activity from "./activity.js";
import { Failure } from "./api.js";
import * as backup from "./backup.js";
import * as changes from "./changes.js";
import * as cluster from "./cluster.js";
import { byId, make, problem } from "./dom.js";
import * as editor from "./editor.js";
import * as history from "./history.js";
import { rememberChoice } from "./memory.js";
import * as monitor from "./monitor.js";
import * as names from "./names.js";
import * as overview from "./overview.js";
import * as tables from "./tables.js";

const main = byId("main", HTMLElement);
const theme = byId("theme", HTMLSelectElement);
const role = byId("role", HTMLElement);

/** Shows the view that the URL fragment names, such as `#sql` or `#tables/users?column=id&operator=%3D&value=1`. */
function route() {
  const [, wanted, path, parameters] = /^#?([^/?]*)\/?([^?]*)\??(.*)$/.exec(location.hash) ?? [];
  const sections = [...main.querySelectorAll(":scope > section")];
  const view = sections.some(({ id }) => id === wanted) ? wanted : "overview";
  for (const section of sections) section.toggleAttribute("hidden", section.id !== view);
  for (const link of byId("views", HTMLElement).querySelectorAll("a")) {
    link.ariaCurrent = link.hash === `#${view}` ? "page" : null;
  }
  if (view === "tables") tables.show(path, new URLSearchParams(parameters));
  if (view === "sql") names.load();
  if (view === "history") history.show();
  if (view === "activity") activity.show();
  else activity.hide();
}

/**
 * Shows the node ID and its current role in the header.
 * @param {import("./monitor.js").Observation | Error} seen
 */
function showNode(seen) {
  if (seen instanceof Failure && seen.status === 401) {
    // A user without the status permission starts with the tables.
    if (location.hash === "") location.replace("#tables");
    return;
  }
  role.hidden = false;
  if (seen instanceof Error) {
    role.textContent = seen instanceof Failure && seen.status === 0 ? "Unreachable" : "Unavailable";
    role.className = "badge bad";
    return;
  }
  const { node_id: name, raft } = seen.status.store;
  byId("node", HTMLElement).textContent = name;
  document.title = `${name} – rq`;
  role.textContent = raft.state === "Follower" && !raft.voter ? "Read replica" : raft.state;
  role.className = raft.state === "Leader" ? "badge good" : "badge";
}

function applyTheme() {
  document.documentElement.dataset.theme = theme.value;
}

// The browser runs none of the scripts if one fails to load, and the message then stays.
byId("loading", HTMLElement).remove();
rememberChoice(theme);
theme.addEventListener("change", applyTheme);
applyTheme();
byId("skip", HTMLElement).addEventListener("click", (event) => {
  // Following the link would change the view.
  event.preventDefault();
  main.focus();
});
if ("rawJSON" in JSON) {
  for (const view of [overview, activity, editor, cluster, backup, history, changes]) view.start();
  monitor.subscribe(showNode);
  monitor.refresh();
  window.addEventListener("hashchange", route);
  route();
} else {
  main.replaceChildren(
    problem("This browser is too old for the console: it would round large integers."),
    make("p", {}, "Chrome 123, Firefox 135, Safari 18.4 and later versions are supported."),
  );
}
