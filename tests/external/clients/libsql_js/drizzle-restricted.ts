// Uses Drizzle and drizzle-kit as a user who may read the products and add orders.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { drizzle } from "drizzle-orm/libsql";
import { integer, sqliteTable } from "drizzle-orm/sqlite-core";
import { authToken, mentions, url } from "./scenario.ts";

const kit = fileURLToPath(new URL("bin.cjs", import.meta.resolve("drizzle-kit")));
execFileSync(process.execPath, [kit, "pull", "--dialect=turso", `--url=${url}`, `--auth-token=${authToken}`]);
assert.match(readFileSync("drizzle/schema.ts", "utf8"), /sqliteTable\("orders"/);

const products = sqliteTable("products", { id: integer().primaryKey(), price: integer() });
const orders = sqliteTable("orders", { id: integer().primaryKey(), product: integer() });
const db = drizzle({ connection: { url, authToken } });

const added = await db.transaction(async (transaction) => {
  const [product] = await transaction.select().from(products);
  return transaction.insert(orders).values({ product: product?.id }).returning({ id: orders.id });
});
assert.deepEqual(added, [{ id: 1 }]);

await assert.rejects(db.update(products).set({ price: 0 }), mentions("update:products.price"));
