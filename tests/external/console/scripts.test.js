// Random scripts leave the data that `sqlite3 -bail` leaves, or fail with nothing lost. `SCRIPTS` names their file.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { after, test } from "node:test";
import { execute, NODE, run, useBrowser } from "./fixture.js";

const visit = useBrowser();

after(() => execute(...["items", "owners", "journal", "new", "copy"].map((table) => `DROP TABLE IF EXISTS ${table}`)));

test("a script means what it means in sqlite3", async () => {
  const scripts = JSON.parse(await readFile(process.env.SCRIPTS ?? "", "utf8"));
  const { page } = await visit(`http://${NODE}/console/#sql`);
  for (const { setup, sql, stateQuery, isOrdinary, result, safeStates } of scripts) {
    await execute(setup);
    await run(page, sql);
    const shown = await page.locator("#results").innerText();
    const [[state]] = await execute(stateQuery);

    // The console refuses a script that only changes a setting.
    if ((await page.locator("#results .problem").count()) === 0) assert.equal(state, result, `${sql}\n${shown}`);
    else
      assert.ok(
        (!isOrdinary || shown.includes("only for its request")) && safeStates.includes(state),
        `${sql}\n${shown}`,
      );
  }
});
