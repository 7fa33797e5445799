// `drizzle-kit push` changes columns with libSQL's ALTER COLUMN, and the rows follow.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { createClient } from "@libsql/client";
import { url } from "./scenario.ts";

/** Pushes a schema with this definition of `items.code`, and returns the output. */
function push(code: string): string {
  writeFileSync(
    "pushed-schema.ts",
    `import { index, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
    export const items = sqliteTable("items", { id: integer().primaryKey(), code: ${code} },
      (table) => [index("by_code").on(table.code)]);
    export const parts = sqliteTable("parts", { item: integer().references(() => items.id, { onDelete: "cascade" }) });`,
  );
  const program = fileURLToPath(new URL("bin.cjs", import.meta.resolve("drizzle-kit")));
  const flags = ["--schema=pushed-schema.ts", "--dialect=turso", `--url=${url}`, "--force", "--verbose"];
  const { stdout, stderr } = spawnSync(process.execPath, [program, "push", ...flags], { encoding: "utf8" });
  return stdout + stderr;
}

const client = createClient({ url });
push("text()");
await client.batch(["INSERT INTO items VALUES (1, '7'), (2, NULL)", "INSERT INTO parts VALUES (1), (2)"]);

const required = "integer().notNull().default(5)";
assert.match(push(required), /existing rows do not fit/);
await client.execute("UPDATE items SET code = '8' WHERE code IS NULL");
assert.match(push(required), /ALTER COLUMN "code" TO.*Changes applied/s);
assert.match(push(required), /No changes detected/);

const { rows } = await client.execute("SELECT code FROM items INDEXED BY by_code JOIN parts ON item = id ORDER BY 1");
assert.deepEqual(rows, [{ code: 7 }, { code: 8 }]);
