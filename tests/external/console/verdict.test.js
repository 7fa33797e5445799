// Compares the verdict on a follower's console with that of `rqctl status`.

import assert from "node:assert/strict";
import { mkdtemp, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { eventually, useBrowser } from "./fixture.js";
import { agreement, PROTECTED, post, rqctl, startCluster } from "./nodes.js";

const visit = useBrowser();

/** @type {(address: string, path: string, headers?: Record<string, string>) => Promise<any>} */
const get = async (address, path, headers) => (await fetch(`http://${address}/${path}`, { headers })).json();

test("a follower's console shows the problems of the other nodes", async (t) => {
  const files = await mkdtemp(join(tmpdir(), "rq-console-"));
  t.after(() => rm(files, { recursive: true }));
  const file = (/** @type {string} */ name) => join(files, name);
  const auth = async (/** @type {string} */ name, /** @type {string[]} */ perms) => {
    const operator = { username: "operator", password: "secret", perms: ["status"] };
    await writeFile(file(name), JSON.stringify([{ username: "*", perms }, operator]));
    return ["-auth", file(name)];
  };
  const { nodes, cwd, end } = await startCluster([...PROTECTED, ...(await auth("open.json", ["all"]))]);
  t.after(end);
  const [leader, { address }, other] = nodes;
  await post(address, "db/execute", ["CREATE TABLE t (a)"]);
  const { page, faults } = await visit(`http://${address}/console/`);
  const host = ["--host", address];

  await agreement(page, host, /^All is well: node n1 is the leader/);
  await page
    .getByRole("region", { name: "Backups" })
    .getByText(/^Verified \d.* ago$/)
    .waitFor();
  await page.getByText(/^Restorable from .* ago until now$/).waitFor();

  await rename(join(cwd, "backups"), join(cwd, "moved"));
  await writeFile(join(cwd, "backups"), "not a directory");
  await post(address, "db/execute", ["INSERT INTO t VALUES (1)"]);
  await agreement(page, host, /node n1: the last automatic backup failed/);

  await rqctl("tls", "create-ca", "--dir", files);
  await rqctl("tls", "issue", "127.0.0.1", "--name", "node", "--days", "9", "--dir", files);
  const https = ["-http-cert", file("node.pem"), "-http-key", file("node.key")];
  // With --ca, rqctl would refuse to contact the members without HTTPS.
  process.env.SSL_CERT_FILE = file("ca.pem");
  t.after(() => delete process.env.SSL_CERT_FILE);
  await other.start([...https, "-fk", ...(await auth("other.json", ["status", "join"]))]);
  await agreement(
    page,
    host,
    /node n3: .*-fk/,
    /different users, .* one set on n1, n2; another on n3/,
    /automatic backups stop while .* n3/,
    /archiving to .* stops while .* n3/,
    /a certificate of node n3 expires in \d days/,
  );

  // Each member checks the permission against its own users.
  await other.start(await auth("closed.json", ["join"]));
  await page.getByText(/^node n3 is reachable .* status is unavailable: remote status not authorized$/).waitFor();
  const members = await get(address, "status?members&key=members", {
    Authorization: `Basic ${btoa("operator:secret")}`,
  });
  assert.equal(members.n3.status.store.node_id, "n3");

  await Promise.all([leader.kill(), other.kill()]);
  await rm(join(cwd, "n3"), { recursive: true });
  await other.start(["-join-attempts", "1000"]);
  await agreement(page, host, /^No leader/, /node n3 restarted with an empty disk and cannot vote/);
  assert.deepEqual(faults, []);
});

test("the last backup is still known after the leader has crashed", async (t) => {
  const { nodes, end } = await startCluster();
  t.after(end);
  const [leader, { address }] = nodes;
  await post(address, "db/execute", ["CREATE TABLE t (a)"]);
  await eventually(async () => assert.ok((await get(leader.address, "status")).auto_backups.last_verified_time));
  await leader.start(PROTECTED);

  const { page } = await visit(`http://${address}/console/`);
  await page
    .getByRole("region", { name: "Backups" })
    .getByText(/^Verified \d.* ago$/)
    .waitFor({ timeout: 90_000 });
  await eventually(async () => {
    assert.match(await rqctl("--host", address, "status"), /ago, verified \d+\w ago/);
    const metrics = await Promise.all(
      nodes.map(async (node) => (await fetch(`http://${node.address}/metrics`)).text()),
    );
    assert.match(metrics.join(""), /^rq_auto_backup_last_timestamp_seconds [1-9]/m);
  });
});

test("a removed node does not judge its former cluster", async (t) => {
  const { nodes, end } = await startCluster([]);
  t.after(end);
  const { page } = await visit(`http://${nodes[2].address}/console/`);
  await rqctl("--host", nodes[0].address, "node", "remove", "n3", "--confirm", "n3");
  await page.getByText("The state of the cluster is unknown: this node has left it").waitFor({ timeout: 60_000 });
  await page.getByText(/^node n3: removed from the cluster at /).waitFor();
});
