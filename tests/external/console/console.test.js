// The console in a real browser, in front of a real cluster. `NODE` names its leader, `GUARDED` a node with users.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, before, beforeEach, describe, test } from "node:test";
import { BIG, createTables, execute, MARKUP, NODE, rows, run, saved, useBrowser } from "./fixture.js";
import { PREFIX, proxy } from "./proxy.js";

/** @import { ServerResponse } from "node:http" */

const { GUARDED = "localhost:4003" } = process.env;
const visit = useBrowser();

/** @type {Awaited<ReturnType<typeof proxy>>} */
let front;
/** @type {string} */
let address;
/** @type {(query: URLSearchParams, response: ServerResponse) => void} */
let changes;

before(async () => {
  front = await proxy(NODE, ({ url = "" }, response) => changes(new URL(url, "http://node").searchParams, response));
  address = `${front.origin}${PREFIX}/console/`;
});

after(() => front?.end());

beforeEach(createTables);

describe("tables", () => {
  test("rows are shown as they are stored, and never as markup", async () => {
    const { page, faults } = await visit(`${address}#tables`);
    await page.getByRole("link", { name: "users 2" }).click();
    await page.getByRole("cell", { name: "Ada" }).waitFor();
    assert.deepEqual(await rows(page, "Rows of users"), [
      ["1", "Ada", "NULL", "0.5"],
      [BIG, MARKUP, "x'00ff'", "2.0"],
    ]);
    assert.equal(await page.locator("main img, main script").count(), 0);
    assert.deepEqual(faults, []);
  });

  test("any name is possible", async () => {
    const { page } = await visit(`${address}#tables`);
    await page.getByRole("link", { name: '<b>odd</b> "table"/#%' }).click();
    await page.getByRole("cell", { name: "7" }).waitFor();
    await page.reload();
    await page.getByRole("button", { name: 'a "b"' }).waitFor();
  });

  test("rows come in pages and in an order", async () => {
    const { page } = await visit(`${address}#tables/notes`);
    await page.getByText("Rows 1 to 100").waitFor();
    await page.getByRole("button", { name: "Next" }).click();
    await page.getByText("Rows 101 to 200").waitFor();
    await page.getByRole("button", { name: "Next" }).click();
    await page.getByText("Rows 201 to 250").waitFor();
    assert.equal((await rows(page, "Rows of notes")).length, 50);
    await page.getByRole("button", { name: "text" }).click();
    await page.getByText("Rows 1 to 100").waitFor();
    await page.getByRole("button", { name: "text" }).click();
    await page.getByRole("cell", { name: "250", exact: true }).waitFor();
    assert.deepEqual((await rows(page, "Rows of notes"))[0], ["250"]);
  });

  test("the order follows the column's collation", async () => {
    await execute(
      "DROP TABLE notes",
      "CREATE TABLE notes (text COLLATE NOCASE)",
      "INSERT INTO notes VALUES ('Bob'), ('adam')",
    );
    const { page } = await visit(`${address}#tables/notes`);
    await page.getByRole("button", { name: "text" }).click();
    await page
      .getByRole("region", { name: "Rows of notes" })
      .locator("tbody tr:first-child", { hasText: "adam" })
      .waitFor();
  });

  test("a long value is cut off, and the editor has all of it", async () => {
    await execute("UPDATE notes SET text = hex(zeroblob(100000)) WHERE text = 1");
    const { page } = await visit(`${address}#tables/notes`);
    await page.getByRole("button", { name: "The whole value" }).click();
    await page.locator("#value[open]").waitFor();
    assert.equal((await page.locator("#value-text").innerText()).length, 200_000);
    await page.keyboard.press("Escape");
    await page.getByRole("link", { name: "SQL" }).click();
    await run(page, "SELECT text FROM notes LIMIT 1");
    await page.getByRole("button", { name: "The whole value" }).click();
    await page.locator("#value[open]").waitFor();
    assert.equal((await page.locator("#value-text").innerText()).length, 200_000);
  });
});

describe("the editor", () => {
  test("runs several statements, and shows the result of each", async () => {
    const { page } = await visit(`${address}#sql`);
    await run(
      page,
      `CREATE TRIGGER t AFTER INSERT ON notes BEGIN DELETE FROM users WHERE id = 1; SELECT ';'; END;
       INSERT INTO notes VALUES ('a;b'); -- one ; more
       SELECT count(*) AS left FROM users; nonsense`,
    );
    const said = await page.locator(".result").allInnerTexts();
    assert.equal(said.length, 4);
    assert.match(said[1], /1 row changed/);
    assert.deepEqual(await rows(page, "Result"), [["1"]]);
    assert.match(said[3], /near "nonsense": syntax error/);
  });

  test("stops at the first error, and says so at the top", async () => {
    const { page } = await visit(`${address}#sql`);
    await run(page, "DELETE FROM notes; INSERT INTO missing SELECT * FROM users; DELETE FROM users");
    assert.equal(
      await page.locator("#results > :first-child").innerText(),
      "Statement 2 of 3 failed. 1 statement was not run. Changes committed by the first statement remain.",
    );
    await run(page, "SELECT (SELECT count(*) FROM notes), count(*) FROM users");
    assert.deepEqual(await rows(page, "Result"), [["0", "2"]]);
  });

  test("mentions commits only if the statements before an error may have made one", async () => {
    const { page } = await visit(`${address}#sql`);
    for (const [earlier, hasCommitted] of /** @type {const} */ ([
      ["SELECT 1", false],
      ["PRAGMA table_info(users); WITH a AS (SELECT 1) SELECT * FROM a", false],
      ["BEGIN; SELECT 1; COMMIT", false],
      ["BEGIN; DELETE FROM notes; ROLLBACK", false],
      ["WITH a AS (SELECT 1) INSERT INTO notes SELECT * FROM a RETURNING *", true],
      ["INSERT INTO notes VALUES (1); BEGIN; DELETE FROM notes; ROLLBACK", true],
    ])) {
      await run(page, `${earlier}; SELECT * FROM missing`);
      const summary = await page.locator("#results > :first-child").innerText();
      assert.match(summary, hasCommitted ? /failed\. Changes committed/ : /^Statement \d of \d failed\.$/, earlier);
    }
  });

  test("says that a failed statement has kept its earlier rows, if it has", async () => {
    await execute(
      "CREATE TABLE orders (id UNIQUE ON CONFLICT FAIL)",
      "INSERT INTO orders VALUES (0)",
      "CREATE TABLE audit (id)",
      "CREATE TRIGGER logged AFTER INSERT ON orders BEGIN INSERT INTO audit VALUES (new.id); END",
    );
    const { page } = await visit(`${address}#sql`);
    const committed = /made before its error were committed/;
    for (const [sql, said, count] of /** @type {const} */ ([
      ["INSERT OR FAIL INTO orders VALUES (1), (0)", committed, 2],
      ["SELECT 1; INSERT INTO orders VALUES (2), (0)", committed, 3],
      ["INSERT OR FAIL INTO orders VALUES (0), (3)", undefined, 3],
      ["INSERT OR ABORT INTO orders VALUES (3), (0)", undefined, 3],
      ["BEGIN; INSERT OR FAIL INTO orders VALUES (3), (0); COMMIT", undefined, 3],
      ["INSERT OR FAIL INTO orders VALUES (3), (0); BEGIN", committed, 4],
      ["BEGIN; INSERT OR FAIL INTO orders VALUES (4), (0)", /still open, and includes the changes/, 4],
    ])) {
      await run(page, sql);
      const shown = await page.locator("#results").innerText();
      assert.match(shown, /UNIQUE constraint failed/, sql);
      if (said === undefined) assert.doesNotMatch(shown, /before its error/, sql);
      else assert.match(shown, said, sql);
      assert.deepEqual(await execute("SELECT count(*) FROM orders"), [[count]], sql);
    }
    await run(page, "COMMIT; SELECT * FROM missing");
    await page.getByText("Changes committed by the first statement remain.").waitFor();
    assert.deepEqual(await execute("SELECT count(*) FROM orders"), [[5]]);
  });

  test("ends the node's message with a full stop before it adds its own", async () => {
    const { page } = await visit(`${address}#sql`);
    await page.route(/db\/request/, (route) =>
      route.request().postData()?.includes("SELECT 2")
        ? route.fulfill({ status: 503, body: "leader not found\n" })
        : route.fallback(),
    );
    await run(page, "INSERT INTO notes VALUES (1); SELECT 2");
    await page.getByText("leader not found. Changes committed by the first statement remain.").waitFor();
  });

  test("rolls back a transaction in which a statement fails", async () => {
    const { page } = await visit(`${address}#sql`);
    const failing = "UPDATE users SET rate = 7; INSERT INTO users (id, name) VALUES (1, ''); DELETE FROM notes";
    for (const script of [
      `BEGIN; ${failing}; COMMIT; DELETE FROM users`,
      `BEGIN CONCURRENT; ${failing}; COMMIT`,
      `/* first */ begin immediate transaction; ${failing}; END`,
      `SAVEPOINT a; ${failing}; RELEASE a`,
      `SELECT 1; PRAGMA foreign_keys = OFF; BEGIN; ${failing} -- last\n; COMMIT`,
    ]) {
      await run(page, script);
      assert.match(await page.locator("#results > :first-child").innerText(), /transaction was rolled back/, script);
      await page.getByText("UNIQUE constraint failed").waitFor();
      await run(page, "SELECT (SELECT count(*) FROM notes), sum(rate) FROM users");
      assert.deepEqual(await rows(page, "Result"), [["250", "2.5"]], script);
    }
  });

  test("commits a transaction, and shows the rows of one that is rolled back", async () => {
    const { page } = await visit(`${address}#sql`);
    const count = "SELECT count(*) FROM notes";
    await run(
      page,
      `BEGIN; DELETE FROM notes WHERE text > 10; COMMIT; BEGIN; DELETE FROM notes; ${count}; ROLLBACK; ${count}`,
    );
    assert.deepEqual(await rows(page, "Result"), [["0"], ["10"]]);
    assert.equal(await page.locator(".result").count(), 8);
    assert.equal(await page.locator("#results .problem").count(), 0);
  });

  test("keeps temporary tables and the last rowid throughout a script", async () => {
    const { page } = await visit(`${address}#sql`);
    await run(page, "CREATE TEMP TABLE few AS SELECT * FROM notes LIMIT 3; SELECT count(*) FROM few");
    assert.deepEqual(await rows(page, "Result"), [["3"]]);
    await run(page, "SELECT 1; INSERT INTO notes VALUES ('new'); SELECT last_insert_rowid()");
    assert.deepEqual(await rows(page, "Result"), [["1"], ["251"]]);
    await run(page, "CREATE TEMP TABLE few (a); BEGIN; INSERT INTO few VALUES (5); COMMIT; SELECT a FROM few");
    assert.deepEqual(await rows(page, "Result"), [["5"]]);
    await run(page, "BEGIN; CREATE TEMP TABLE few (a); INSERT INTO notes VALUES ('kept'); COMMIT; VACUUM");
    assert.equal(await page.locator("#results .problem").count(), 0);
    await run(
      page,
      "INSERT INTO notes VALUES ('new'); BEGIN; UPDATE users SET rate = 1; SELECT last_insert_rowid(); END",
    );
    assert.deepEqual(await rows(page, "Result"), [["253"]]);
    await run(page, "CREATE TEMP TABLE few (a); DELETE FROM notes; INSERT INTO few VALUES (1, 2)");
    await page.getByText("It was rolled back with all from statement 1 on.").waitFor();
    assert.deepEqual(await execute("SELECT count(*) FROM notes"), [[253]]);
  });

  test("reports the failure of a script that shares state like that of any other", async () => {
    const { page } = await visit(`${address}#sql`);
    const insert = "INSERT INTO notes VALUES ('new')";
    const kept =
      "Statement 3 of 4 failed. 1 statement was not run. Changes committed by the first 2 statements remain.";
    for (const [first, second, failure, count] of /** @type {const} */ ([
      ["PRAGMA recursive_triggers = ON", insert, kept, 251],
      [insert, "SELECT last_insert_rowid()", kept, 252],
      ["CREATE TEMP TABLE few (a)", "INSERT INTO few VALUES (1)", kept, 252],
    ])) {
      await run(page, `${first};\n${second};\nSELECT nmae FROM users;\nDELETE FROM notes`);
      assert.ok((await page.locator("#results > :first-child").innerText()).startsWith(failure), first);
      assert.equal(await page.locator(".result").count(), 3);
      await page.getByRole("button", { name: "Line 3, column 8" }).waitFor();
      assert.deepEqual(await execute("SELECT count(*) FROM notes"), [[count]]);
    }
  });

  test("applies a setting to the rest of its script, and refuses one that it would forget", async () => {
    const { page } = await visit(`${address}#sql`);
    await run(page, "PRAGMA case_sensitive_like = ON; SELECT 'a' LIKE 'A'; BEGIN; SELECT 'b' LIKE 'B'; COMMIT");
    assert.deepEqual(await rows(page, "Result"), [["0"], ["0"]]);
    for (const isAtomic of [false, true]) {
      await page.getByLabel("All or nothing").setChecked(isAtomic);
      for (const [sql, refusal] of /** @type {const} */ ([
        ["PRAGMA foreign_keys = ON", /set "Foreign keys"/],
        ["PRAGMA foreign_keys = OFF", /set "Foreign keys"/],
        ["PRAGMA recursive_triggers = ON; PRAGMA legacy_alter_table = ON", /lasts only for its request/],
        ["CREATE TEMP TABLE few (a)", /lasts only for its request/],
      ])) {
        await run(page, sql);
        assert.match(await page.locator("#results").innerText(), refusal, sql);
      }
    }
  });

  test("does not report a write as failed whose result was left out", async () => {
    const { page } = await visit(`${address}#sql`);
    const results = [{ error: "done, but its result is left out: more than 16 MiB" }, { rows_affected: 1 }];
    await page.route(/db\/request/, (route) => route.fulfill({ json: { results } }));
    await run(page, "BEGIN; INSERT INTO notes VALUES (1) RETURNING *; INSERT INTO notes VALUES (2); COMMIT");
    assert.doesNotMatch(await page.locator("#results").innerText(), /rolled back|failed/);
    await page.getByText("1 row changed").waitFor();
  });

  test("says that a write has changed no row, and keeps its text through a reload", async () => {
    const { page } = await visit(`${address}#sql`);
    await run(page, "UPDATE users SET rate = 0 WHERE id = 404");
    await page.getByText("0 rows changed").waitFor();
    await page.locator("#statements").fill("SELECT 'not run yet'");
    await page.reload();
    await page.locator("#sql").waitFor();
    assert.equal(await page.locator("#statements").inputValue(), "SELECT 'not run yet'");
  });

  test("does all or nothing", async () => {
    const { page } = await visit(`${address}#sql`);
    await page.getByLabel("All or nothing").check();
    await run(page, "DELETE FROM users; nonsense; SELECT 1");
    await page.getByText("syntax error").waitFor();
    await page.getByText(/Nothing was changed.*1 statement was not run/).waitFor();
    await run(page, "SELECT count(*) FROM users");
    assert.deepEqual(await rows(page, "Result"), [["2"]]);
  });

  test("runs a write once, and does not claim to have stopped it", async () => {
    const { page } = await visit(`${address}#sql`);
    await page.getByLabel("Statements", { exact: true }).fill("INSERT INTO notes VALUES ('once')");
    await page.getByRole("button", { name: "Run" }).dblclick({ delay: 100 });
    await page.getByText("1 row changed").waitFor();
    await run(page, "SELECT count(*), -1e999 FROM notes WHERE text = 'once'");
    assert.deepEqual(await rows(page, "Result"), [["1", "-9e999"]]);
    let sent = 0;
    await page.route(/db\/request/, () => {
      sent += 1;
    });
    await Promise.all([page.waitForRequest(/db\/request/), page.keyboard.press("Control+Enter")]);
    await page.keyboard.press("Control+Enter");
    await page.getByRole("button", { name: "Stop" }).click();
    await page.getByText("a write may still be done").waitFor();
    assert.ok(sent <= 1);
  });

  test("binds parameters without changing them", async () => {
    const { page } = await visit(`${address}#sql`);
    await page.getByText("Parameters").click();
    await page.getByLabel("For one statement").fill(`[${BIG}]`);
    await run(page, "SELECT ? - 1");
    assert.deepEqual(await rows(page, "Result"), [["9007199254740992"]]);
    await page.getByLabel("For one statement").fill('{"name": "Ada"}');
    await run(page, "SELECT id FROM users WHERE name = :name");
    assert.deepEqual(await rows(page, "Result"), [["1"]]);
    await page.getByLabel("For one statement").fill("[1");
    await run(page, "SELECT ?");
    await page.getByText("The parameters are not valid JSON").waitFor();
  });

  test("saves results as CSV and JSON", async () => {
    const { page } = await visit(`${address}#sql`);
    await run(
      page,
      `SELECT id, NULL AS a, '' AS a, 'x,"y"' AS "2", 2.0 AS "1", x'0a' AS b, '=1+1' AS "@c", -1e999 AS d FROM users WHERE id > 1`,
    );
    assert.equal(
      await saved(page, "CSV"),
      `\ufeff"id",a,a,2,1,b,'@c,d\n${BIG},,"","x,""y""",2.0,x'0a',"'=1+1",-9e999\n`,
    );
    assert.equal(
      await saved(page, "JSON"),
      `[{"id":${BIG},"a":null,"a_2":"","2":"x,\\"y\\"","1":2.0,"b":{"$base64":true,"encoded":"Cg=="},"@c":"=1+1","d":-9e999}]\n`,
    );
  });

  test("offers names", async () => {
    const { page } = await visit(`${address}#sql`);
    const text = page.getByLabel("Statements", { exact: true });
    await text.focus();
    await page.keyboard.type("SELECT ra");
    await page.locator("#names").getByRole("button", { name: "rate" }).waitFor();
    await page.keyboard.press("Tab");
    await page.keyboard.press("Enter");
    await page.keyboard.type(" FROM use");
    await page.getByRole("button", { name: "users" }).click();
    assert.equal(await text.inputValue(), "SELECT rate FROM users");
  });

  test("shows the plan", async () => {
    const { page } = await visit(`${address}#sql`);
    await page.getByLabel("Statements", { exact: true }).fill("SELECT * FROM users WHERE id = 1");
    await page.getByRole("button", { name: "Plan" }).click();
    await page.getByText("SEARCH users USING INTEGER PRIMARY KEY").waitFor();
  });

  test("reads at the chosen level, and remembers it and the history", async () => {
    const { page } = await visit(`${address}#sql`);
    await page.getByLabel("Read").selectOption("linearizable");
    const [request] = await Promise.all([page.waitForRequest(/db\/request/), run(page, "SELECT 1 AS remembered")]);
    assert.equal(new URL(request.url()).searchParams.get("level"), "linearizable");
    await page.reload();
    assert.equal(await page.getByLabel("Read").inputValue(), "linearizable");
    await page.getByLabel("Statements", { exact: true }).fill("");
    await page.locator("#sql").getByText("History", { exact: true }).click();
    await page.getByRole("button", { name: "SELECT 1 AS remembered" }).click();
    assert.equal(await page.getByLabel("Statements", { exact: true }).inputValue(), "SELECT 1 AS remembered");
  });

  test("shows a large result a page at a time, and stops a query without end", async () => {
    const { page } = await visit(`${address}#sql`);
    const count = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n";
    await run(page, `${count} WHERE i < 200000) SELECT i FROM n`);
    await page.getByText("200,000 rows").waitFor();
    assert.equal((await rows(page, "Result")).length, 100);
    await page.getByLabel("Statements", { exact: true }).fill(`${count}) SELECT count(*) FROM n`);
    await page.getByRole("button", { name: "Run" }).click();
    await page.getByRole("button", { name: "Stop" }).click();
    await page.getByText("Stopped waiting.").waitFor();
  });
});

describe("the cluster", () => {
  test("has its members with role and lag, and this node with its disk", async () => {
    const { page } = await visit(`${address}#cluster`);
    await page.getByRole("row", { name: /Leader/ }).waitFor();
    const members = await rows(page, "Members");
    assert.deepEqual(members.map(([, role]) => role).sort(), ["Follower", "Follower", "Leader"]);
    for (const [, , lag, contact] of members) {
      assert.match(contact, /^(this node|[\d.]+ m?s)$/);
      assert.match(lag, /^(none|\d+ entr(y|ies))$/);
    }
    await page.getByText(/GB free|MB free/).waitFor();
    assert.match(await page.locator("dt:text-is('Free pages') + dd").innerText(), /^[\d.]+ (bytes|\wB)$/);
  });

  test("is redrawn while a button has the focus, which it keeps", async () => {
    const { page } = await visit(`${address}#cluster`);
    const button = page.getByRole("button", { name: "Make replica" }).last();
    await button.focus();
    const old = await button.elementHandle();
    await old?.waitForElementState("hidden");
    assert.ok(await button.evaluate((now) => now === document.activeElement));
  });

  test("makes a voter a replica and a voter again, after a question", async () => {
    const { page } = await visit(`${address}#cluster`);
    await page.getByRole("button", { name: "Make replica" }).first().press("Enter");
    await page.getByRole("button", { name: "Cancel" }).click();
    assert.equal(await page.getByRole("cell", { name: "Read replica" }).count(), 0);
    await page.getByRole("button", { name: "Make replica" }).first().press("Enter");
    await page.getByRole("button", { name: "Continue" }).click();
    await page.getByRole("cell", { name: "Read replica" }).waitFor();
    await page.getByRole("button", { name: "Make voter" }).press("Enter");
    await page.getByRole("button", { name: "Continue" }).click();
    await page.getByRole("cell", { name: "Read replica" }).waitFor({ state: "detached" });
  });
});

describe("backup and restore", () => {
  test("a table that is not there is refused", async () => {
    const { page } = await visit(`${address}#backup`);
    await page.locator("#backup-form-of").selectOption("fmt=sql");
    await page.locator("#backup-tables").fill("Users, missing");
    await page.getByRole("button", { name: "Download" }).click();
    await page.getByText("There is no table missing.").waitFor();
  });

  test("a backup is downloaded, and restored once the word is typed", async () => {
    const { page, faults } = await visit(`${address}#backup`);
    const [download] = await Promise.all([
      page.waitForEvent("download"),
      page.getByRole("button", { name: "Download" }).click(),
    ]);
    assert.match(download.suggestedFilename(), /^\d{4}-\d\d-\d\dT\d{6}\.sqlite$/);
    await page.getByText("Done: the node has created the backup.").waitFor();
    const file = await download.path();
    assert.equal((await readFile(file)).subarray(0, 15).toString(), "SQLite format 3");
    await execute("DROP TABLE users");

    await page.getByLabel("SQLite file or SQL script").setInputFiles(file);
    await page.getByRole("button", { name: "Restore" }).click();
    await page.getByLabel("to confirm").fill("no");
    await page.getByRole("button", { name: "Continue" }).click();
    await page.getByLabel("to confirm").fill("replace");
    await page.getByRole("button", { name: "Continue" }).click();
    await page.getByText("Done: the database was replaced").waitFor();
    await page.getByRole("link", { name: "Tables" }).click();
    await page.getByRole("link", { name: "users 2" }).waitFor();
    await page.getByRole("link", { name: "Overview" }).click();
    await page.getByText(/^Taken by a client .* ago$/).waitFor();
    assert.deepEqual(faults, []);
  });

  test("what can't be loaded is refused with the reason", async () => {
    const { page } = await visit(`${address}#backup`);
    const load = async (/** @type {string} */ name, /** @type {string} */ content) => {
      await page
        .getByLabel("SQLite file or SQL script")
        .setInputFiles({ name, mimeType: "", buffer: Buffer.from(content) });
      await page.getByRole("button", { name: "Restore" }).click();
      await page.getByLabel("to confirm").fill("replace");
      await page.getByRole("button", { name: "Continue" }).click();
    };
    await load("broken.sqlite", `SQLite format 3\0${"x".repeat(5000)}`);
    await page.getByText("the database was not replaced").waitFor();
    await load("wrong.sql", "CREATE TABLE fine (a); nonsense;");
    await page.getByText("syntax error").waitFor();
    await load("right.sql", "INSERT INTO users (name) VALUES ('Grace');");
    await page.getByText("Done: the statements were run.").waitFor();
  });

  test("a backup that the node can't make is no download", async () => {
    const { page } = await visit(`${address}#backup`);
    await page.route(/db\/backup\/.*sql/, (route) =>
      route.fulfill({ status: 503, contentType: "text/plain", body: "leader not found\n" }),
    );
    await page.getByRole("button", { name: "Download" }).click();
    await page.getByText("The request failed: leader not found").waitFor();

    await page.unroute(/db\/backup\/.*sql/);
    await page.getByRole("button", { name: "Download" }).click();
    await page.getByText("Done: the node has created the backup.").waitFor();
  });
});

describe("history", () => {
  test("shows a write with its rows as text, and the command that undoes it", async () => {
    await execute("UPDATE users SET name = '<img src=x>'");
    const { page, faults } = await visit(`${address}#history`);
    const write = page.locator("#history-list > details").first();
    await write.getByText("users: 2 updated").click();
    const id = await write.locator("strong").innerText();
    await write.getByText(`rqctl undo ${id} --host ${front.origin}${PREFIX}`).waitFor();
    assert.deepEqual(await write.getByRole("cell", { name: "id = " }).allTextContents(), ["id = 1", `id = ${BIG}`]);
    await write.getByRole("cell", { name: "name = 'Ada'" }).waitFor();
    assert.equal(await write.locator("img, script, button").count(), 0);
    await page.getByRole("textbox", { name: "Changed table" }).fill("missing");
    await page.getByRole("button", { name: "Search" }).click();
    await page.getByText("No recorded write matches.").waitFor();
    assert.deepEqual(faults, []);
  });

  test("names the console as the client of its writes, and finds a row only with its table", async () => {
    const { page } = await visit(`${address}#sql`);
    await run(page, "UPDATE users SET rate = 3 WHERE id = 1");
    await page.getByRole("link", { name: "History" }).click();
    await page.getByRole("textbox", { name: "Key of a row" }).fill("1");
    await page.getByRole("button", { name: "Search" }).click();
    await page.getByText('Enter that table under "Changed table".').waitFor();
    await page.getByRole("textbox", { name: "Changed table" }).fill("users");
    await page.getByRole("button", { name: "Search" }).click();
    const summary = await page.locator("#history-list summary").first().innerText();
    assert.match(summary, /\bconsole\b.*SET rate = 3/s);
    assert.doesNotMatch(summary, /Mozilla/);
  });

  test("lists migrations with what they lost", async () => {
    await execute("ALTER TABLE users DROP name");
    const { page, faults } = await visit(`${address}#history`);
    await page.getByRole("checkbox", { name: "Only migrations" }).check();
    await page.getByRole("button", { name: "Search" }).click();
    const write = page.locator("#history-list > details").first();
    await write.getByText(/lost: \d values? of users.name/).click();
    await write.getByText("table users: dropped column name").waitFor();
    await write.getByText(`rqctl undo ${await write.locator("strong").innerText()}`).waitFor();
    assert.deepEqual(faults, []);
  });
});

describe("changes", () => {
  test("are shown as they arrive, and resume after the last one on reconnecting", async () => {
    /** @type {(string | null)[]} */
    const asked = [];
    /** @type {ServerResponse | undefined} */
    let stream;
    changes = (query, response) => {
      asked.push(query.get("since"));
      assert.equal(query.get("tables"), "users,notes");
      stream = response;
      response.writeHead(200, { "Content-Type": "application/x-ndjson" });
      response.write("\n");
    };
    const { page, faults } = await visit(`${address}#changes`);
    await page.getByRole("textbox", { name: "Tables" }).fill("users, notes");
    await page.getByRole("button", { name: "Follow" }).click();
    await page.getByText("Waiting for changes").waitFor();
    const before = `{"id":${BIG},"name":"Ada"}`;
    const change = (/** @type {string} */ index, /** @type {string} */ event) =>
      stream?.write(`{"index":${index},"commit_timestamp":1757892884812,"events":[${event}]}\n`);
    change(
      "41",
      `{"op":"UPDATE","table":"users","new_row_id":${BIG},"old_row_id":${BIG},"before":${before},"after":{"id":${BIG},"name":"<b>Eve"}}`,
    );
    await page.getByText(`users ${BIG}`).waitFor();
    assert.match(await page.locator("#changes-list li").innerText(), /UPDATE.*name Ada → <b>Eve$/s);
    stream?.end('{"index":42,"gap":"The database was replaced."}\n');
    await page.getByText("The database was replaced.").waitFor();
    await page.getByText("Waiting for changes").waitFor();
    change(
      "43",
      `{"op":"DELETE","table":"notes","old_row_id":5,"before":{"text":null}},{"op":"INSERT","table":"notes","error":"too long"}`,
    );
    await page.getByText("notes 5").waitFor();
    await page.getByText("too long").waitFor();
    assert.deepEqual(asked, [null, "42"]);
    await page.getByRole("button", { name: "Stop" }).click();
    await page.getByText("Stopped.").waitFor();
    assert.deepEqual(faults, []);
  });

  test("have a gap if the connection breaks before the first one", async () => {
    changes = (_query, response) => response.writeHead(200).end("\n");
    const { page } = await visit(`${address}#changes`);
    await page.getByRole("button", { name: "Follow" }).click();
    await page.getByText("changes during the reconnection are not shown").first().waitFor();
  });

  test("show values as Tables does", async () => {
    const { page } = await visit(`http://${NODE}/console/#changes`);
    await page.getByRole("button", { name: "Follow" }).click();
    await page.getByText("Waiting for changes").waitFor();
    await execute("INSERT INTO users VALUES (2, 'Grace', x'00ff', 2.0)");
    await page.getByText("users 2").waitFor();
    assert.deepEqual(await page.locator("#changes-list ins").allInnerTexts(), ["2", "Grace", "x'00ff'", "2.0"]);
  });

  test("name a table that does not exist, and follow it once it does", async () => {
    const { page } = await visit(`http://${NODE}/console/#changes`);
    await page.getByRole("textbox", { name: "Tables" }).fill("USERS, orders");
    await page.getByRole("button", { name: "Follow" }).click();
    await page.getByText("Waiting for changes").waitFor();
    await page.getByText("There is no table orders.").waitFor();
    assert.equal(await page.getByText("There is no table").count(), 1);
    await execute("CREATE TABLE orders (item)", "INSERT INTO orders VALUES ('tea')");
    await page.getByText("orders 1").waitFor();
  });

  test("a node without them says so", async () => {
    const { page } = await visit(`${address}#changes`);
    for (const [status, body, sentence] of /** @type {const} */ ([
      [404, "", "This node has no change stream."],
      [503, '{"error":"changes are not kept here"}', "The request failed: changes are not kept here"],
    ])) {
      changes = (_query, response) => response.writeHead(status).end(body);
      await page.getByRole("button", { name: "Follow" }).click();
      await page.getByText(sentence).waitFor();
    }
  });
});

describe("users", () => {
  test("may do here what they may do elsewhere, and read why not", async () => {
    const guarded = `http://${GUARDED}/console/`;
    const httpCredentials = { username: "reader", password: "secret" };
    const { page, faults } = await visit(guarded, { httpCredentials });
    await page.getByText("No tables yet").waitFor();
    await page.getByRole("link", { name: "SQL" }).click();
    await run(page, "SELECT 1 AS allowed");
    assert.deepEqual(await rows(page, "Result"), [["1"]]);
    await run(page, "CREATE TABLE t (a)");
    await page.getByText("Writing needs the permission execute").waitFor();
    await page.getByRole("link", { name: "Cluster" }).click();
    await page.locator("#cluster").getByText("This needs the permission status.").waitFor();
    await page.getByRole("link", { name: "Backup" }).click();
    await page.getByRole("button", { name: "Download" }).click();
    await page.getByText("This needs the permission backup.").waitFor();
    assert.deepEqual(faults, []);
    assert.equal((await fetch(guarded)).status, 401);
  });

  test("get a message instead of a blank page when a script fails to load", async () => {
    const { page } = await visit(`${address}#tables`);
    await page.route(/memory\.js/, (route) => route.abort(), { times: 1 });
    await page.reload();
    await page.getByRole("link", { name: "load it again" }).click();
    await page.locator("main > section:visible").waitFor();
    assert.equal(await page.locator("#loading").count(), 0);
  });

  test("get a message when the node is unreachable", async () => {
    const { page } = await visit(`${address}#sql`);
    await page.route(/db\/request/, (route) => route.abort());
    await run(page, "SELECT 1");
    await page.getByText("The node is unreachable").waitFor();
    await page.unroute(/db\/request/);
    await page.route(/db\/request/, (route) =>
      route.fulfill({ status: 502, contentType: "text/html", body: "<html>Bad gateway" }),
    );
    await run(page, "SELECT 1");
    await page.getByText("status 502").waitFor();
  });
});

describe("everybody", () => {
  test("can use it with the keyboard alone", async () => {
    const { page } = await visit(`${address}#tables`);
    await page.getByRole("link", { name: "users 2" }).waitFor();
    const focused = () => page.evaluate(() => document.activeElement?.textContent);
    const until = async (/** @type {string} */ text) => {
      for (let steps = 0; (await focused()) !== text; steps += 1) {
        assert.ok(steps < 40, `the tab key doesn't lead to ${text}`);
        await page.keyboard.press("Tab");
      }
    };
    await until("users2");
    await page.keyboard.press("Enter");
    await page.getByRole("cell", { name: "Ada" }).waitFor();
    await until("name");
    await page.keyboard.press("Enter");
    await page.getByRole("cell", { name: "Ada" }).waitFor();
  });

  for (const [form, options] of /** @type {const} */ ([
    ["wide and light", { viewport: { width: 1024, height: 800 }, colorScheme: "light" }],
    ["a laptop and light", { viewport: { width: 1360, height: 768 }, colorScheme: "light" }],
    ["a phone and dark", { viewport: { width: 360, height: 740 }, colorScheme: "dark" }],
  ])) {
    test(`sees each view whole: ${form}`, async () => {
      const { page } = await visit(address, options);
      for (const view of ["overview", "activity", "tables/users", "sql", "cluster", "backup", "history", "changes"]) {
        await page.goto(`${address}#${view}`);
        await page.locator("main > section:visible").waitFor();
        if (view === "sql") await run(page, "SELECT * FROM users; SELECT * FROM notes");
        if (view === "cluster") await page.getByText("Uptime", { exact: true }).waitFor();
        if (view === "overview") await page.getByRole("figure", { name: "Size" }).waitFor();
        if (view === "activity") await page.getByRole("region", { name: "Statement statistics" }).waitFor();
        const cutOff = await page
          .locator(".records:visible")
          .evaluateAll((all) => all.filter((it) => it.scrollWidth > it.clientWidth).length);
        assert.equal(cutOff, 0, `a table of ${view} is cut off`);
        const { wide, screen } = await page.evaluate(() => ({
          wide: document.documentElement.scrollWidth,
          screen: innerWidth,
        }));
        assert.ok(wide <= screen, `${view} is ${wide} wide`);
      }
      const paper = () => page.evaluate(() => getComputedStyle(document.body).backgroundColor);
      const own = await paper();
      await page.getByLabel("Theme").selectOption(options.colorScheme === "dark" ? "light" : "dark");
      const other = await paper();
      assert.notEqual(other, own);
      await page.reload();
      assert.equal(await paper(), other);
    });
  }
});
