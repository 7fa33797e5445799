// Finding and changing data: filters, foreign keys, editing, the editor's safeguards, and statement statistics.

import assert from "node:assert/strict";
import { beforeEach, test } from "node:test";
import { BIG, createTables, eventually, execute, MARKUP, NODE, rows, run, saved, useBrowser } from "./fixture.js";

const visit = useBrowser();
const address = `http://${NODE}/console/`;

beforeEach(createTables);

test("rows are filtered, counted and exported, and a filter's value is never SQL", async () => {
  await execute("INSERT INTO notes VALUES ('=1+1'), ('it''s'), ('7'), (NULL)");
  const { page, faults } = await visit(`${address}#tables/notes`);
  for (const [operator, value, count] of [
    ["=", "7", 2],
    ["contains", "IT'S", 1],
    ["=", "x' OR 1 --", 0],
    ["is NULL", "", 1],
    ["≤", "10", 10],
  ]) {
    await page.getByRole("heading", { name: "notes 254 rows" }).waitFor();
    await page.getByLabel("Filter value").fill(String(value));
    await page.getByLabel("Filter operator").selectOption(String(operator));
    await page.getByRole("button", { name: "Filter", exact: true }).click();
    await page.getByRole("heading", { name: `notes ${count} of 254 rows` }).waitFor();
    await page.getByRole("button", { name: "Remove the filter" }).click();
  }
  await page.getByRole("heading", { name: "notes 254 rows" }).waitFor();
  assert.equal(JSON.parse(await saved(page, "JSON")).length, 254);
  await page.goto(`${address}#tables/notes?column=text&operator=contains&value=%2B`);
  await page.getByRole("heading", { name: "notes 1 of 254 rows" }).waitFor();
  assert.equal(await saved(page, "CSV"), `\ufeff"text"\n"'=1+1"\n`);
  await page.getByLabel("Defuse formulas").uncheck();
  assert.equal(await saved(page, "CSV"), `\ufeff"text"\n"=1+1"\n`);
  await page.goto(`${address}#tables/notes?column=text&operator=OR&value=1`);
  await page.getByText('There is no filter "OR".').waitFor();
  assert.deepEqual(faults, []);
});

test("a filter compares dates as text, and finds letters in any case", async () => {
  await execute(
    "CREATE TABLE orders (day DATE, item)",
    "INSERT INTO orders VALUES ('2023-12-31', 'café'), ('2024-01-01', 'ÉCLAIR'), ('2025-06-01', 'a*[b] ΟΔΟΣ')",
  );
  const { page } = await visit(address);
  for (const [column, operator, value, expected] of /** @type {const} */ ([
    ["day", "≥", "2024", ["2024-01-01", "2025-06-01"]],
    ["day", "<", "2024", ["2023-12-31"]],
    ["item", "contains", "É", ["2023-12-31", "2024-01-01"]],
    ["item", "contains", "οδος", ["2025-06-01"]],
    ["item", "contains", "*[B]", ["2025-06-01"]],
    ["item", "contains", "?", []],
  ])) {
    await page.goto(`${address}#tables/orders?${new URLSearchParams({ column, operator, value })}`);
    await page.getByRole("button", { name: `Remove the filter ${column} ${operator} ${value}` }).waitFor();
    await page.getByRole("heading", { name: `orders ${expected.length} of 3 rows` }).waitFor();
    const days = async () => (await rows(page, "Rows of orders")).map(([day]) => day);
    await eventually(async () => assert.deepEqual(await days(), expected));
  }
});

test("a filter compares numbers in any notation, and refuses other values for a column of numbers", async (t) => {
  await execute(
    "CREATE TABLE orders (price REAL, mixed)",
    "INSERT INTO orders VALUES (0.5, 1), (1500, 'a'), (2500, 'z')",
    "CREATE VIEW halves AS SELECT price / 2 AS half FROM orders",
  );
  t.after(() => execute("DROP VIEW halves"));
  const { page } = await visit(address);
  for (const [table, column, operator, value, count] of /** @type {const} */ ([
    ["halves", "half", ">", ".5", 2],
    ["halves", "half", "≤", "+750.", 2],
    ["halves", "half", "=", " 0750 ", 1],
    ["halves", "half", "<", "2,000", undefined],
    ["orders", "price", "<", "2,000", undefined],
    ["orders", "price", "=", "0,5", undefined],
    ["orders", "mixed", "<", "m", 1],
  ])) {
    await page.goto(`${address}#tables/${table}?${new URLSearchParams({ column, operator, value })}`);
    await page.getByRole("button", { name: `Remove the filter ${column} ${operator} ${value}` }).waitFor();
    if (count === undefined) await page.getByText(`${column} holds numbers, and "${value}" is not one.`).waitFor();
    else await page.getByRole("heading", { name: `${table} ${count} of 3 rows` }).waitFor();
  }
});

test("the order of a table outlasts a filter and the way back", async () => {
  const { page } = await visit(`${address}#tables/notes`);
  const startsWith = (/** @type {string} */ first) =>
    eventually(async () => assert.deepEqual((await rows(page, "Rows of notes"))[0], [first]));
  await page.getByRole("button", { name: "text" }).click({ clickCount: 2 });
  await startsWith("250");
  await page.getByLabel("Filter value").fill("7");
  await page.getByRole("button", { name: "Filter", exact: true }).click();
  await startsWith("247");
  await page.goBack();
  await startsWith("250");
  await page.getByRole("button", { name: "text" }).click();
  await startsWith("1");
});

test("a shortened value keeps its characters whole, and a view has its whole value", async () => {
  const family = "👩‍👩‍👧";
  await execute(
    `UPDATE notes SET text = '${"a".repeat(37)}${family}' || hex(zeroblob(2000)) WHERE rowid = 2`,
    "CREATE VIEW long AS SELECT text FROM notes",
  );
  const { page } = await visit(`${address}#tables/long`);
  await page.getByRole("button", { name: "The whole value" }).click();
  await page.locator("#value[open]").waitFor();
  assert.equal((await page.locator("#value-text").innerText()).length, 37 + family.length + 4000);
  await page.keyboard.press("Escape");
  assert.deepEqual((await rows(page, "Rows of long"))[1], [`${"a".repeat(37)} …`]);
  await execute("DROP VIEW long");
});

test("an edit changes only what was edited, and a generated column has no editor", async () => {
  const lines = "'one' || char(13) || 'two' || char(13, 10) || 'three' || char(10)";
  await execute(
    "CREATE TABLE orders (id INTEGER PRIMARY KEY, item TEXT, twice AS (id * 222))",
    `INSERT INTO orders VALUES (1, ${lines}), (2, 'odd' || CAST(x'ff' AS TEXT))`,
  );
  const { page } = await visit(`${address}#tables/orders`);
  const value = page.getByLabel("New value");
  const save = async () => {
    await page.getByRole("button", { name: "Run this UPDATE" }).click();
    await page.locator("#cell").waitFor({ state: "hidden" });
  };
  await page.getByRole("cell", { name: "444" }).dblclick();
  assert.ok(await page.locator("#cell").isHidden());

  await page.getByRole("cell", { name: "odd" }).dblclick();
  await save();
  await page.getByRole("row", { name: "222" }).getByRole("button", { name: "Edit" }).click();
  await value.fill("one\n2\nthree\n");
  await save();
  assert.deepEqual(
    await execute(`SELECT item IN (replace(${lines}, 'two', '2'), 'odd' || CAST(x'ff' AS TEXT)) FROM orders`),
    [[1], [1]],
  );

  await page.route(/db\/execute/, (route) => route.abort());
  await page.getByRole("cell", { name: "odd" }).dblclick();
  await page.getByRole("button", { name: "Run this UPDATE" }).click();
  await page.getByText("The edit may have been made").waitFor();
});

test("foreign keys are links in both directions, and the structure has them and the indexes", async () => {
  await execute(
    "CREATE TABLE orders (item TEXT NOT NULL DEFAULT 'tea', user INT REFERENCES USERS ON DELETE CASCADE)",
    "CREATE UNIQUE INDEX by_user ON orders (user, item DESC)",
    `INSERT INTO orders VALUES ('tea', ${BIG}), ('jam', 1), ('egg', NULL)`,
  );
  const { page } = await visit(`${address}#tables/orders`);
  await page.getByText("Structure").click();
  await page.getByText("CREATE TABLE orders").waitFor();
  assert.deepEqual(await rows(page, "Columns of orders"), [
    ["item", "TEXT", "not null", "'tea'", ""],
    ["user", "INT", "", "", "users.id, on delete cascade"],
  ]);
  assert.deepEqual(await rows(page, "Indexes of orders"), [["by_user", "user, item DESC", "unique"]]);
  assert.equal(await page.getByRole("link", { name: "→ users" }).count(), 2);
  await page.getByRole("link", { name: "→ users" }).first().click();
  await page.getByRole("heading", { name: "users 1 of 2 rows" }).waitFor();
  await page.getByRole("link", { name: "← orders" }).click();
  await eventually(async () => assert.deepEqual(await rows(page, "Rows of orders"), [["tea", `${BIG}→ users`]]));
});

test("editing a cell shows the UPDATE, and runs it only on request", async () => {
  const { page, faults } = await visit(`${address}#tables/users`);
  const [value, update] = [page.getByLabel("New value"), page.locator("#cell-update")];
  const submit = () => page.getByRole("button", { name: "Run this UPDATE" }).click();
  await page.getByRole("cell", { name: MARKUP }).dblclick();
  await value.fill("O'Neil");
  assert.equal(await update.innerText(), `UPDATE users SET name = 'O''Neil' WHERE id = ${BIG}`);
  assert.deepEqual(await execute("SELECT count(*) FROM users WHERE name LIKE 'O%'"), [[0]]);
  await page.locator("#cell-type").selectOption("number");
  await page.getByText("Enter a number").waitFor();
  await page.locator("#cell-type").selectOption("null");
  await submit();
  await page.getByText("NOT NULL constraint failed").waitFor();
  await page.locator("#cell-type").selectOption("text");
  await submit();
  await page.getByRole("cell", { name: "O'Neil" }).waitFor();

  await page.getByRole("link", { name: "notes" }).click();
  await page.getByRole("row", { name: "Edit 3", exact: true }).getByRole("button").click();
  await value.fill("4.0");
  assert.equal(await update.innerText(), "UPDATE notes SET text = 4.0 WHERE rowid = 3");
  await execute("DELETE FROM notes WHERE rowid = 3");
  await submit();
  await page.getByText("Nothing was changed. The row no longer exists").waitFor();
  assert.deepEqual(faults, []);
});

test("the editor asks before it destroys data", async () => {
  const { page } = await visit(`${address}#sql`);
  for (const [sql, question] of [
    ['SELECT 1; DROP TABLE IF EXISTS main."users"', "This drops table users with all its rows."],
    ["DELETE FROM users -- WHERE id = 1", "This deletes every row: there is no WHERE."],
    ["WITH a AS (SELECT 1) UPDATE users SET rate = (SELECT 2 WHERE 1)", "This changes every row: there is no WHERE."],
    ["DELETE FROM users WHERE 1 = 1", "its WHERE names no column."],
  ]) {
    await page.locator("#statements").fill(sql);
    await page.keyboard.press("Control+Enter");
    await page.getByText(question).waitFor();
    await page.keyboard.press("Enter");
    await page.locator("#stop:disabled").waitFor();
  }
  assert.deepEqual(await execute("SELECT sum(rate) FROM users"), [[2.5]]);
  await page.locator("#statements").fill("DELETE FROM users WHERE id = 1");
  await page.keyboard.press("Control+Enter");
  await page.getByText("1 row changed").waitFor();
});

test("the editor shows the schema, column types, and the position of an error", async () => {
  const { page } = await visit(`${address}#sql`);
  const text = page.locator("#statements");
  await run(page, 'CREATE TABLE orders ("my item" TEXT); SELECT id, name FROM users');
  assert.deepEqual(await page.locator(".result th").allInnerTexts(), ["id integer", "name text"]);
  await text.fill("SELECT ");
  await page.locator("#schema details", { hasText: "orders" }).evaluate((it) => it.setAttribute("open", ""));
  await page.getByRole("complementary", { name: "Schema" }).getByRole("button", { name: "my item" }).click();
  assert.equal(await text.inputValue(), 'SELECT "my item"');
  for (const [sql, name, token] of [
    ["SELECT 'ä';\nSELECT id, name,, rate, 1 FROM users", "Line 2, column 17", ","],
    ["SELECT 'nmae', users.nmae FROM users", "Line 1, column 22", "nmae"],
  ]) {
    await run(page, sql);
    await page.getByRole("button", { name }).click();
    assert.equal(
      await text.evaluate((/** @type {HTMLTextAreaElement} */ it) =>
        it.value.slice(it.selectionStart, it.selectionEnd),
      ),
      token,
    );
  }
});

test("statements are ranked and have plans, and a running read can be cancelled", async () => {
  await fetch(`http://${NODE}/db/statements?members`, { method: "DELETE" });
  // The level none keeps the reads on this node, whichever is the leader.
  const read = async (/** @type {string} */ sql) =>
    (await fetch(`http://${NODE}/db/query?level=none&q=${encodeURIComponent(sql)}`)).text();
  for (const id of [1, 2, 3]) await read(`SELECT rate FROM users WHERE id = ${id}`);
  const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
  const { page, faults } = await visit(`${address}#activity`);
  const reading = read(endless);
  await page.getByRole("region", { name: "Running requests" }).getByRole("button", { name: "Cancel" }).press("Enter");
  await page.getByRole("button", { name: "Continue" }).click();
  assert.match(await reading, /cancel/);
  const first = async () => (await rows(page, "Statement statistics"))[0].slice(0, 2).join();
  await page.getByLabel("Order").selectOption("slowest");
  await eventually(async () => assert.match(await first(), /^WITH RECURSIVE.*,1$/));
  await page.getByLabel("Order").selectOption("frequent");
  await eventually(async () => assert.equal(await first(), "SELECT rate FROM users WHERE id = ?,3"));
  await page.getByRole("button", { name: "Plan" }).first().press("Enter");
  await page.getByText("SEARCH users USING INTEGER PRIMARY KEY").waitFor();
  assert.deepEqual(faults, []);
});
