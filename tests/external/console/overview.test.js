// The overview of a cluster that changes its leader, then loses two nodes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, rows, useBrowser } from "./fixture.js";
import { agreement, makeLeader, post, startCluster } from "./nodes.js";

const visit = useBrowser();

test("the overview follows a cluster through its failures", async (t) => {
  const { nodes, end } = await startCluster();
  t.after(end);
  const [{ address }] = nodes;
  const host = ["--host", address];
  await post(address, "db/execute", ["CREATE TABLE t (a)"]);
  const { page, faults } = await visit(`http://${address}/console/`);

  await agreement(page, host, /^All is well: node n1 is the leader, 3 of 3 voters reachable, 1 more may fail$/);
  await page
    .getByRole("region", { name: "Backups" })
    .getByText(/^Verified \d.* ago$/)
    .waitFor();
  await page.getByText(/^Restorable from .* ago until now$/).waitFor();
  await eventually(async () => {
    const members = (await rows(page, "Nodes")).map((row) => row.slice(0, 4).join());
    assert.match(members.join(";"), /^n1,Leader,none,this node;n2,Follower,none,[\d.]+ m?s;n3,Follower,none,/);
  });
  const legend = (/** @type {string} */ name) => page.getByRole("figure", { name }).locator(".legend").innerText();
  await eventually(async () => {
    await post(address, "db/query", ["SELECT 1"]);
    assert.match(await legend("SQL requests"), /all (?!0\/s)[\d.]+\/s\s+failed 0\/s/);
    assert.match(await legend("Latency"), /p50 [\d.]+ m?s\s+p99 [\d.]+ m?s/);
  });
  assert.match(await legend("Size"), /database 8\.2 kB/, "both pages count, also while one is only in the WAL");

  await page.route(/\/status\?members/, async (route) => {
    const json = await (await route.fetch()).json();
    json.members.n1.status.archive.restorable = {
      since: "2020-01-01T00:00:00Z",
      gaps: [{ since: "2021-01-01T00:00:00Z", until: "2022-01-01T00:00:00Z" }],
    };
    const hosts = { active: "web1", standbys: ["web2"] };
    const takeover = { last_takeover_ms: 1000, reason: "a handover", used_bytes: 0, limit_bytes: 1e9 };
    json.members.n1.status.applications = [{ name: "kuma", state: "running", ...hosts, ...takeover }];
    await route.fulfill({ json });
  });
  await page.getByText("1 gap without restore points").getByRole("button", { name: "Details" }).press("Enter");
  await page.getByRole("dialog").getByText("between 2021-01-01T00:00:00Z and 2022-01-01T00:00:00Z").waitFor();
  await page.keyboard.press("Escape");
  await page.getByRole("link", { name: "Cluster" }).click();
  await page
    .getByRole("row", { name: /^kuma running web1 web2 1970-01-01T00:00:01Z a handover 0 bytes of 1/ })
    .waitFor();
  await page.getByRole("link", { name: "Overview" }).click();
  await page.unrouteAll({ behavior: "wait" });

  await makeLeader(address, "n2");
  await page.getByText(/leadership moved from n1 to n2 .* because n1 was asked to step down/).waitFor();
  assert.ok((await page.getByRole("figure", { name: "Latency" }).locator(".event").count()) > 0);
  await eventually(async () => assert.equal(await page.locator("#role").innerText(), "Follower"));

  await nodes[2].kill();
  await agreement(page, host, /^Available, with problems: .* cannot tolerate another failure$/m);
  await page.getByText(/n3 is missing: it is unreachable/).waitFor();
  const incident = page.locator(".incident", { hasText: "could not reach n3" });
  await incident.waitFor({ timeout: 120_000 });
  await page.getByLabel("Period").selectOption("Last 24 hours");
  await page.getByRole("figure", { name: "Latency" }).getByText("24 h ago").waitFor();
  assert.ok((await page.getByRole("figure", { name: "Latency" }).locator(".trouble").count()) > 0);
  await page.getByRole("link", { name: "Cluster" }).click();
  const dead = page.getByRole("row", { name: /^n3 Unreachable/ });
  assert.deepEqual(await dead.getByRole("button").allTextContents(), ["Make replica", "Remove"]);
  await page.getByRole("link", { name: "Overview" }).click();

  await nodes[1].kill();
  await agreement(page, host, /^No leader: writes are refused$/m);
  await page.getByRole("link", { name: "Tables" }).click();
  await page.getByText("The cluster has no leader.").waitFor();
  await page.getByRole("link", { name: "Overview" }).click();
  await nodes[0].kill();
  await page.getByText("The state of the cluster is unknown").waitFor();
  assert.equal(await page.locator("#role").innerText(), "Unreachable");
  assert.deepEqual(faults, []);
});
