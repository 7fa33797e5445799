// An application that uses the manual's recipe for TypeORM: a schema change, transactions and a failover.

import assert from "node:assert/strict";
import { type DataSource, EntitySchema } from "typeorm";
import { killLeader, mentions } from "./scenario.ts";
import { connect } from "./typeorm-database.ts";

type Account = { id: number; owner: string; balance: number };
type Card = { id: number; account: Account };

/** Connects with one version of the schema, and migrates the database to it. */
async function migrate(defaultBalance: number): Promise<DataSource> {
  const id = { type: Number, primary: true, generated: true } as const;
  const source = await connect([
    new EntitySchema<Account>({
      name: "accounts",
      columns: { id, owner: { type: String, unique: true }, balance: { type: Number, default: defaultBalance } },
    }),
    new EntitySchema<Card>({
      name: "cards",
      columns: { id },
      relations: { account: { type: "many-to-one", target: "accounts", onDelete: "CASCADE" } },
    }),
  ]);
  await source.synchronize();
  return source;
}

const old = await migrate(0);
const ada = await old.getRepository<Account>("accounts").save({ owner: "Ada", balance: 100 });
await old.getRepository<Card>("cards").save({ account: ada });
await old.destroy();

// This rebuilds `accounts`, which must not delete the cards.
const source = await migrate(100);
assert.deepEqual(await source.manager.save("accounts", { owner: "Grace" }), { id: 2, owner: "Grace", balance: 100 });

const failed = source.transaction(async (manager) => {
  await manager.delete("accounts", ada.id);
  await manager.insert("accounts", { owner: "Grace" });
});
await assert.rejects(failed, mentions("UNIQUE constraint failed"));
assert.equal(await source.manager.countBy("cards", { account: { owner: "Ada" } }), 1);

await source.transaction(async (manager) => {
  await manager.decrement("accounts", { id: 1 }, "balance", 30);
  await killLeader();
  await manager.increment("accounts", { id: 2 }, "balance", 30);
});
await source.destroy();
