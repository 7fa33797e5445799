// Pages of other origins cannot write. The node has a name, because browsers send `Sec-Fetch-Site` to loopback URLs,
// but not to other plain HTTP URLs.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, request } from "node:http";
import { test } from "node:test";
import { run, useBrowser } from "./fixture.js";
import { startCluster } from "./nodes.js";

const visit = useBrowser();

/**
 * Tries to create a table in each way that needs no preflight, and returns the statuses of the responses.
 * @param {import("playwright-core").Page} page
 * @param {string} node its URL
 * @param {string} table
 */
async function createFrom(page, node, table) {
  const sql = `CREATE TABLE IF NOT EXISTS ${table} (a)`;
  const pipeline = JSON.stringify({ requests: [{ type: "execute", stmt: { sql } }, { type: "close" }] });
  const bodies = { "db/execute": sql, "db/load": sql, "relay/n2/db/execute": sql, "v2/pipeline": pipeline };
  const statuses = new Set();
  for (const [path, body] of Object.entries(bodies)) {
    const url = `${node}/${path}`;
    const [response] = await Promise.all([
      page.waitForResponse(url),
      page.evaluate(([url, body]) => navigator.sendBeacon(url, body), [url, body]),
    ]);
    statuses.add(response.status());
  }
  return [...statuses];
}

for (const allowsStudio of [false, true]) {
  test(`a foreign page cannot write ${allowsStudio ? "if another origin is allowed" : "by default"}`, async (t) => {
    const pages = createServer((_, response) => response.setHeader("Content-Type", "text/html").end("<p>page"));
    await once(pages.listen(0, "127.0.0.1"), "listening");
    t.after(() => pages.closeAllConnections() ?? pages.close());
    const { port } = /** @type {import("node:net").AddressInfo} */ (pages.address());
    const origins = allowsStudio ? [`-http-allow-origin=http://studio.test:${port}`] : [];
    const { nodes, end } = await startCluster(["-http-allow-host=db.test", ...origins]);
    t.after(end);
    const node = `http://${nodes[0].address.replace("127.0.0.1", "db.test")}`;

    // The page on `db.test` differs from the node only in its port.
    for (const name of ["other", "db", "studio"]) {
      const { page } = await visit(`http://${name}.test:${port}/`);
      const expected = allowsStudio && name === "studio" ? 200 : 403;
      assert.deepEqual(await createFrom(page, node, `by_${name}`), [expected], name);
    }
    const { page, faults } = await visit(`${node}/console/#sql`);
    await run(page, "CREATE TABLE by_console (a)");
    assert.deepEqual(faults, []);

    const response = await fetch(`http://${nodes[0].address}/db/query?q=SELECT name FROM sqlite_schema ORDER BY 1`);
    const tables = (await response.json()).results[0].values.flat();
    assert.deepEqual(tables, allowsStudio ? ["by_console", "by_studio"] : ["by_console"]);
  });
}

test("the console works behind a proxy that replaces Host, and a foreign page cannot imitate it", async (t) => {
  const { nodes, end } = await startCluster([]);
  t.after(end);
  // The default of nginx: `Host` is the node's address, and no header names the browser's.
  const proxy = createServer((incoming, outgoing) => {
    if (incoming.url === "/page") {
      outgoing.setHeader("Content-Type", "text/html").end("<p>page");
      return;
    }
    const options = { method: incoming.method, headers: { ...incoming.headers, host: nodes[0].address } };
    const passed = request(`http://${nodes[0].address}${incoming.url}`, options, (response) => {
      response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers));
    });
    incoming.pipe(passed.on("error", () => outgoing.destroy()));
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.closeAllConnections() ?? proxy.close());
  const { port } = /** @type {import("node:net").AddressInfo} */ (proxy.address());
  const node = `http://db.test:${port}`;

  const { page: foreign } = await visit(`http://other.test:${port}/page`);
  assert.deepEqual(await createFrom(foreign, node, "by_other"), [403]);
  await foreign.evaluate(async (url) => {
    const options = { method: "POST", headers: { "X-Rq-Console": "1" }, body: "CREATE TABLE by_imitation (a)" };
    await Promise.allSettled([fetch(url, options), fetch(url, { ...options, mode: "no-cors" })]);
  }, `${node}/db/execute`);

  const { page, faults } = await visit(`${node}/console/#sql`);
  await run(page, "CREATE TABLE by_console (a)");
  assert.deepEqual(faults, []);
  const response = await fetch(`http://${nodes[0].address}/db/query?q=SELECT name FROM sqlite_schema`);
  assert.deepEqual((await response.json()).results[0].values.flat(), ["by_console"]);
});
