// `npm run screenshots` takes the manual's screenshots, of a small shop on three nodes under a light load, which lasts
// ten minutes to fill the charts. With a directory as its argument, it saves every view there after a short load instead:
// light, dark, and on a phone.

import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { launch, open } from "./browser.js";
import { run } from "./fixture.js";
import { makeLeader, PROTECTED, post, startCluster } from "./nodes.js";

/** @import { Page } from "playwright-core" */

const MANUAL = join(import.meta.dirname, "../../../man");
const WIDE = { width: 1280, height: 800 };
const numbers = (/** @type {number} */ count) =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;
const SHOP = [
  "CREATE TABLE customers (id INTEGER PRIMARY KEY, name TEXT NOT NULL, city TEXT)",
  "CREATE TABLE products (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, price REAL NOT NULL)",
  `CREATE TABLE orders (id INTEGER PRIMARY KEY, customer INTEGER NOT NULL REFERENCES customers,
     product INTEGER NOT NULL REFERENCES products, quantity INTEGER NOT NULL DEFAULT 1, note TEXT)`,
  "CREATE INDEX orders_by_customer ON orders (customer)",
  "INSERT INTO customers (name, city) VALUES ('Ada', 'London'), ('Grace', 'New York'), ('Edsger', 'Austin'), ('Barbara', NULL)",
  "INSERT INTO products (name, price) VALUES ('Green tea', 4.5), ('Espresso', 2.8), ('Teapot', 24), ('Grinder', 59.9)",
  `INSERT INTO orders (customer, product, quantity) ${numbers(2000)} SELECT 1 + i % 4, 1 + i * i % 7 % 4, 1 + i % 3 FROM n`,
];
const SCRIPT = `BEGIN;
UPDATE products SET price = round(price * 1.1, 2) WHERE price < 10;
SELECT p.name, p.price, sum(o.quantity) AS sold
FROM products AS p JOIN orders AS o ON o.product = p.id GROUP BY p.id;`;

/**
 * Sends reads and writes at a varying rate.
 * @param {string} address
 * @param {number} seconds
 */
async function load(address, seconds) {
  const end = Date.now() + seconds * 1000;
  for (let step = 0; Date.now() < end; step += 1) {
    await post(address, "db/execute", [
      `INSERT INTO orders (customer, product, note) VALUES (${1 + (step % 4)}, 2, hex(zeroblob(40)))`,
    ]);
    await post(address, "db/query", [`SELECT * FROM orders WHERE customer = ${1 + (step % 4)} LIMIT 10`]);
    await sleep(500 + 300 * Math.sin(Date.now() / 30_000));
  }
}

/**
 * Saves every view in every form.
 * @param {Page} page
 * @param {string} directory
 */
async function saveAll(page, directory) {
  for (const view of ["overview", "activity", "tables/orders", "sql", "cluster", "backup", "history", "changes"]) {
    await page.evaluate((hash) => location.assign(hash), `#${view}`);
    await sleep(1500);
    if (view === "sql") await run(page, SCRIPT);
    for (const [form, colorScheme, size] of /** @type {const} */ ([
      ["dark", "dark", WIDE],
      ["phone", "light", { width: 360, height: 740 }],
      ["light", "light", WIDE],
    ])) {
      await page.setViewportSize(size);
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: join(directory, `${view.split("/")[0]}-${form}.png`), fullPage: true });
    }
  }
}

const [directory] = process.argv.slice(2);
const browser = await launch();
const { nodes, end } = await startCluster(PROTECTED, directory === undefined ? "4m" : "10s");
try {
  const [{ address }] = nodes;
  await post(address, "db/execute?transaction", SHOP);
  const seconds = directory === undefined ? 300 : 15;
  for (const leader of ["n2", "n1"]) {
    await makeLeader(address, leader);
    await load(address, seconds);
  }
  const { page } = await open(browser, `http://${address}/console/`, { viewport: WIDE, locale: "en-US" });
  await page.getByRole("figure", { name: "Size" }).waitFor();
  if (directory === undefined) {
    await page.screenshot({ path: join(MANUAL, "console-overview.png"), fullPage: true });
    await page.emulateMedia({ colorScheme: "dark" });
    await page.getByRole("link", { name: "SQL" }).click();
    await page.locator("#schema").getByText("orders").waitFor();
    await run(page, SCRIPT);
    await page.screenshot({ path: join(MANUAL, "console-sql.png"), fullPage: true });
  } else {
    await saveAll(page, directory);
  }
} finally {
  await Promise.all([browser.close(), end()]);
}
