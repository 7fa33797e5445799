// An application that uses the manual's recipe for Knex: migrations, values, transactions and a failover.

import assert from "node:assert/strict";
import type { Knex } from "knex";
import { db } from "./knex-database.ts";
import { killLeader, mentions } from "./scenario.ts";

const migrations: Record<string, Knex.Migration["up"]> = {
  "1_create": ({ schema }) =>
    schema
      .createTable("accounts", (table) => {
        table.increments();
        table.text("owner").unique();
        table.integer("balance");
      })
      .createTable("cards", (table) => {
        table.integer("account").references("accounts.id").onDelete("CASCADE");
        table.binary("key");
      }),
  // This rebuilds the table, which must not delete the cards.
  "2_alter": ({ schema }) => schema.alterTable("accounts", (table) => table.integer("balance").notNullable().alter()),
};
const migrationSource: Knex.MigrationSource<string> = {
  getMigrations: async () => Object.keys(migrations),
  getMigrationName: (name) => name,
  getMigration: async (name) => ({ up: migrations[name], down: async () => {} }),
};

await db.migrate.up({ migrationSource });
assert.deepEqual(await db("accounts").insert({ owner: "Ada", balance: 100 }), [1]);
assert.deepEqual(await db("accounts").insert({ owner: "Grace", balance: 100 }).returning("id"), [{ id: 2 }]);
await db("cards").insert({ account: 1, key: Buffer.from([0, 255]) });
await db.migrate.latest({ migrationSource });
assert.equal((await db("accounts").columnInfo("balance")).nullable, false);

const failed = db.transaction(async (tx) => {
  await tx("cards").delete();
  await tx("accounts").insert({ owner: "Ada", balance: 0 });
});
await assert.rejects(failed, mentions("UNIQUE constraint failed"));
assert.deepEqual(await db("cards").pluck("key"), [new Uint8Array([0, 255]).buffer]);

await db.transaction(async (tx) => {
  await tx("accounts").where({ id: 1 }).decrement("balance", 30);
  await killLeader();
  await tx("accounts").where({ id: 2 }).increment("balance", 30);
});
await db.destroy();
