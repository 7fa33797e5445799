// Generates and applies one stage of the migrations in `migration_tools.rs` with drizzle-kit.

import { execFileSync } from "node:child_process";
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { authToken, url } from "./scenario.ts";

const stage: string = process.argv[4];
writeFileSync(
  "schema.ts",
  `import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
  export const users = sqliteTable("users", {
    id: integer().primaryKey(),
    name: text()${stage === "initial" ? "" : ".notNull()"},
    ${stage === "bad" ? "" : "phone: text(),"}
  });
  export const posts = sqliteTable("posts", {
    id: integer().primaryKey(),
    author: integer().references(() => users.id, { onDelete: "cascade" }),
  });`,
);
writeFileSync("drizzle.config.json", JSON.stringify({ dialect: "turso", dbCredentials: { url, authToken } }));
if (stage === "corrected") {
  rmSync("drizzle", { recursive: true });
  cpSync("initial", "drizzle", { recursive: true });
}
const kit = fileURLToPath(new URL("bin.cjs", import.meta.resolve("drizzle-kit")));
execFileSync(process.execPath, [kit, "generate", "--dialect=sqlite", "--schema=schema.ts"]);
execFileSync(process.execPath, [kit, "migrate", "--config=drizzle.config.json"]);
cpSync("drizzle", stage, { recursive: true });
