// Transactions that stay open between runs of the editor, and the view of what the node is doing.

import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { BIG, createTables, eventually, execute, MARKUP, NODE, rows, run, useBrowser } from "./fixture.js";

const { GUARDED = "localhost:4003" } = process.env;
const visit = useBrowser();
const editor = `http://${NODE}/console/#sql`;
const COUNT = "SELECT count(*) FROM notes";

beforeEach(createTables);

/** @param {import("playwright-core").Page} page */
const state = async (page) => (await page.locator("#transaction-bar:visible strong").allTextContents()).join();
/** @param {import("playwright-core").Page} page */
const top = (page) => page.locator("#results > :first-child").innerText();
/**
 * @param {import("playwright-core").Page} page
 * @param {string} name
 */
async function finish(page, name) {
  await page.getByRole("button", { name, exact: true }).click();
  await page.locator("#transaction-bar").waitFor({ state: "hidden" });
}

test("a transaction stays open between runs, blocks nobody, and is committed or rolled back", async () => {
  const { page, faults } = await visit(editor);
  await run(page, "BEGIN; DELETE FROM notes WHERE text > 10");
  assert.equal(await state(page), "Transaction open");
  await page.getByText("240 rows changed").waitFor();
  assert.deepEqual(await execute("INSERT INTO users (id, name) VALUES (2, 'Grace')", COUNT), [[250]]);
  await run(page, "SELECT nonsense; DELETE FROM notes");
  assert.equal(await top(page), "Statement 1 of 2 failed. The transaction is still open. 1 statement was not run.");
  await run(page, `SAVEPOINT a; DELETE FROM notes; ROLLBACK TO a; ${COUNT}`);
  assert.deepEqual(await rows(page, "Result"), [["10"]]);
  await finish(page, "Roll back");
  assert.deepEqual(await execute(COUNT), [[250]]);

  await run(page, "SAVEPOINT a; DELETE FROM notes WHERE text > 20");
  await page.getByRole("link", { name: "Tables" }).click();
  await page.getByRole("link", { name: "notes 250" }).waitFor();
  await finish(page, "Commit");
  await page.getByRole("link", { name: "notes 20" }).waitFor();
  assert.deepEqual(faults, []);
});

test("a transaction has the values, parameters and foreign keys of any other run", async () => {
  const { page } = await visit(editor);
  await execute("CREATE TABLE orders (user REFERENCES users)");
  await run(page, "BEGIN; INSERT INTO orders VALUES (404)");
  await page.getByText('set "Foreign keys" below the SQL editor to off').waitFor();
  await finish(page, "Roll back");
  await page.getByLabel("Foreign keys").selectOption("off");
  await run(page, "BEGIN; INSERT INTO orders VALUES (404); SELECT *, -1e999 FROM users");
  assert.deepEqual(await rows(page, "Result"), [
    ["1", "Ada", "NULL", "0.5", "-9e999"],
    [BIG, MARKUP, "x'00ff'", "2.0", "-9e999"],
  ]);
  await page.getByText("Parameters").click();
  for (const [parameters, sql, expected] of /** @type {const} */ ([
    [
      `[${BIG}, 2.0, "a", null, [0, 255]]`,
      "SELECT ? - 1, ?, ?, ?, ?",
      ["9007199254740992", "2.0", "a", "NULL", "x'00ff'"],
    ],
    ['{"name": "Ada"}', "SELECT id FROM users WHERE name = :name", ["1"]],
  ])) {
    await page.getByLabel("For one statement").fill(parameters);
    await run(page, sql);
    assert.deepEqual(await rows(page, "Result"), [expected]);
  }
  await finish(page, "Commit");
  assert.deepEqual(await execute("SELECT user FROM orders"), [[404]]);
});

test("foreign keys are enforced, cascade only by choice, and never through DROP TABLE", async () => {
  const { page } = await visit(editor);
  await execute(
    "CREATE TABLE shelves (id INTEGER PRIMARY KEY)",
    "CREATE TABLE books (shelf REFERENCES shelves ON DELETE CASCADE)",
    "INSERT INTO shelves VALUES (1), (2)",
    "INSERT INTO books VALUES (1), (2)",
  );
  const books = () => execute("SELECT shelf FROM books");
  await run(page, "INSERT INTO books VALUES (404)");
  await page.getByText('set "Foreign keys" below the SQL editor to off').waitFor();
  await run(page, "INSERT INTO books VALUES (1); DELETE FROM shelves WHERE id = 2");
  assert.match(await top(page), /Not run: .* no setting says whether/);
  assert.deepEqual(await books(), [[1], [2]]);

  await page.getByLabel("Foreign keys").selectOption("on");
  await run(page, "DELETE FROM shelves WHERE id = 2");
  assert.deepEqual(await books(), [[1]]);
  for (const [rest, outcome] of [
    ["", /without their parent in shelves/],
    ["CREATE TABLE shelves (id INTEGER PRIMARY KEY, name); INSERT INTO shelves VALUES (1, 'new')", /1 row changed/],
  ]) {
    await run(page, `DROP TABLE shelves; ${rest}`);
    await page.locator("#results").getByText(outcome).first().waitFor();
    assert.deepEqual(await books(), [[1]]);
  }
  await execute("DROP TABLE books", "DROP TABLE shelves");
});

test("a transaction that conflicts or is lost commits nothing, nor do the statements after it", async () => {
  const { page } = await visit(editor);
  await run(page, `BEGIN; DELETE FROM users WHERE id = 1; ${COUNT}`);
  await execute("INSERT INTO notes VALUES ('concurrent')");
  await run(page, "DELETE FROM notes WHERE text = 1");
  assert.equal(await state(page), "Transaction aborted");
  assert.equal(await page.getByRole("button", { name: "Commit" }).count(), 0);
  await finish(page, "Roll back");

  await run(page, "BEGIN; DELETE FROM users WHERE id = 1");
  await page
    .locator("#statements")
    .fill("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n");
  await Promise.all([page.waitForRequest(/pipeline/), page.keyboard.press("Control+Enter")]);
  await page.getByRole("button", { name: "Stop" }).click();
  await page.getByText("Stopped waiting. The transaction is lost").waitFor();
  await run(page, "DELETE FROM notes WHERE text = 1");
  assert.match(await top(page), /^Not run/);
  await run(page, "ROLLBACK; SELECT (SELECT count(*) FROM users), count(*) FROM notes");
  assert.deepEqual([await state(page), await rows(page, "Result")], ["", [["2", "251"]]]);
});

test("a read-only user can open a transaction, but not write in it", async () => {
  const { page } = await visit(`http://${GUARDED}/console/#sql`, {
    httpCredentials: { username: "reader", password: "secret" },
  });
  await run(page, "BEGIN; SELECT 1");
  assert.deepEqual([await state(page), await rows(page, "Result")], ["Transaction open", [["1"]]]);
  await run(page, "CREATE TABLE t (a)");
  await page.getByText("writing needs the permission execute").waitFor();
  await finish(page, "Roll back");
});

test("an open transaction is listed, and can be aborted", async () => {
  const { page } = await visit(editor);
  await run(page, "BEGIN; UPDATE users SET rate = 9 WHERE name = 'Ada'");
  await page.getByRole("link", { name: "Activity" }).click();
  const listed = page
    .getByRole("region", { name: "Open transactions" })
    .getByRole("row", { name: /UPDATE users SET rate/ });
  await listed.getByRole("button", { name: "Abort" }).press("Enter");
  await Promise.all([
    page.waitForResponse((response) => response.request().method() === "DELETE"),
    page.getByRole("button", { name: "Continue" }).click(),
  ]);
  await eventually(async () => assert.equal(await state(page), "Transaction aborted"));
  await finish(page, "Roll back");
  await eventually(async () => assert.deepEqual(await execute("SELECT rate FROM users WHERE id = 1"), [[0.5]]));
});

test("a follower lists and cancels the transactions and reads of the leader", async () => {
  const { nodes } = await (await fetch(`http://${NODE}/nodes?ver=2`)).json();
  const [leader, follower] = [true, false].map((role) => nodes.find((/** @type {any} */ it) => it.leader === role));
  const owner = await visit(`${leader.api_addr}/console/#sql`);
  await run(owner.page, "BEGIN; UPDATE users SET rate = 8 WHERE name = 'Ada'");
  const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
  const reading = fetch(`${leader.api_addr}/db/query?q=${encodeURIComponent(endless)}`);

  const { page, faults } = await visit(`${follower.api_addr}/console/#activity`);
  for (const [region, sql, action] of /** @type {const} */ ([
    ["Running requests", /WITH RECURSIVE/, "Cancel"],
    ["Open transactions", /UPDATE users SET rate/, "Abort"],
  ])) {
    const listed = page.getByRole("region", { name: region }).getByRole("row", { name: sql });
    await listed.getByRole("button", { name: action }).press("Enter");
    await page.getByRole("button", { name: "Continue" }).click();
  }
  assert.match(await (await reading).text(), /cancel/);
  await eventually(async () => assert.equal(await state(owner.page), "Transaction aborted"));
  await finish(owner.page, "Roll back");
  assert.deepEqual(faults, []);
});
