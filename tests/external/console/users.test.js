// What the console offers to users with grants, and the commands that it shows them. `GUARDED` names a node with users.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { dirname } from "node:path";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import { eventually, rows, run, useBrowser } from "./fixture.js";
import { RQCTL } from "./nodes.js";

const { GUARDED = "localhost:4003" } = process.env;
const visit = useBrowser();

/**
 * @param {string} username
 * @param {string} [fragment]
 */
const visitAs = (username, fragment = "") =>
  visit(`http://${GUARDED}/console/${fragment}`, { httpCredentials: { username, password: "secret" } });

/**
 * Runs statements as an unrestricted user, and returns the rows of the last.
 * @param {string[]} statements
 */
async function asOwner(...statements) {
  const headers = { "Content-Type": "application/json", Authorization: `Basic ${btoa("o'neil:secret")}` };
  const body = JSON.stringify(statements);
  const text = await (await fetch(`http://${GUARDED}/db/request`, { method: "POST", headers, body })).text();
  assert.doesNotMatch(text, /error/);
  return JSON.parse(text).results.at(-1).values;
}

before(() =>
  asOwner(
    "CREATE TABLE accounts (amount)",
    "CREATE TABLE customers (id INTEGER PRIMARY KEY, city, email)",
    "CREATE TABLE Orders (id INTEGER PRIMARY KEY, total REAL, Status TEXT)",
    "INSERT INTO customers VALUES (1, 'Oslo', 'ada@example.com')",
    "INSERT INTO orders VALUES (7, 9.5, 'new')",
  ),
);

after(() => asOwner("DROP TABLE accounts", "DROP TABLE customers", "DROP TABLE orders"));

test("a restricted user starts at a table that it may read, and sees the granted columns", async () => {
  const { page } = await visitAs("analyst");
  await page.getByText("Your grants hide 2 columns.").waitFor();
  await page.getByRole("link", { name: "customers 1" }).waitFor();
  await page.getByText("Oslo").waitFor();
  assert.deepEqual(await rows(page, "Rows of customers"), [["Oslo"]]);

  await page.getByRole("link", { name: "accounts no grant" }).click();
  await page.getByText("this needs the grant select:accounts").waitFor();
});

test("a user who cannot edit a table reads which grant is missing", async () => {
  for (const [user, table, reason] of [
    ["analyst", "customers", "Editing needs the grant update:customers"],
    ["reader", "customers", "Editing needs the grant update:customers, or the permission execute."],
    ["clerk", "Orders", "or select on id, to identify a row."],
  ]) {
    const { page } = await visitAs(user, `#tables/${table}`);
    await page.getByText(reason).waitFor();
    await eventually(async () => assert.equal((await rows(page, `Rows of ${table}`)).length, 1));
    assert.equal(await page.getByRole("button", { name: "Edit" }).count(), 0);
  }

  const { page } = await visitAs("analyst", "#sql");
  for (const begin of ["", "BEGIN;"]) {
    await run(page, `${begin} UPDATE customers SET city = 'Rome' WHERE city = 'Oslo'`);
    assert.match(await page.locator("#results").innerText(), /needs the grant update:customers/, begin);
  }
});

test("a restricted user edits the columns that it may update, even if it may not read them", async () => {
  const { page, faults } = await visitAs("till", "#tables/Orders");
  await page.getByRole("cell", { name: "7" }).dblclick();
  assert.ok(await page.locator("#cell").isHidden());

  await page.getByRole("button", { name: "Edit" }).click();
  await page.getByText("Your grants hide the current value.").waitFor();
  assert.deepEqual(await page.locator("#cell-column option").allTextContents(), ["Status"]);
  await page.locator("#cell-value:enabled").waitFor();
  assert.ok(await page.getByRole("button", { name: "Run this UPDATE" }).isDisabled());
  await page.getByLabel("New value").fill("paid");
  await page.getByRole("button", { name: "Run this UPDATE" }).click();
  await page.locator("#cell").waitFor({ state: "hidden" });
  assert.deepEqual(await asOwner("SELECT * FROM orders"), [[7, 9.5, "paid"]]);
  assert.deepEqual(faults, []);
});

test("a restricted user sees the position of an error", async () => {
  for (const user of ["analyst", "till"]) {
    const { page } = await visitAs(user, "#sql");
    for (const [sql, position] of [
      ["SELECT 1, 2,, 3", "Line 1, column 13"],
      ["SELECT 1, 2;\nSELECT 1,, 2", "Line 2, column 10"],
      ["BEGIN; SELECT 1, 2;\nSELECT 1, 2,, 3; COMMIT", "Line 2, column 13"],
      ["SELECT\nnonsense", "Line 2, column 1"],
    ]) {
      await run(page, sql);
      assert.deepEqual(await page.locator(".position button").allTextContents(), [position], `${user}: ${sql}`);
    }
  }
});

test("the command that undoes a write logs in as the console's user", async () => {
  await asOwner("UPDATE customers SET email = NULL");
  const { page } = await visitAs("o'neil", "#history");
  await page.getByText("customers: 1 updated").first().click();
  const command = await page.getByText(/^rqctl undo /).innerText();

  const env = { PATH: `${dirname(RQCTL)}:${process.env.PATH}` };
  await promisify(execFile)("sh", ["-c", `echo secret | ${command} --password-file - --yes`], { env });
  assert.deepEqual(await asOwner("SELECT email FROM customers"), [["ada@example.com"]]);
});
