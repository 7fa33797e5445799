// An application that uses Drizzle and drizzle-kit: migrations, relations, nested transactions and a failover.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { eq, sql, TransactionRollbackError } from "drizzle-orm";
import { drizzle } from "drizzle-orm/libsql";
import { migrate } from "drizzle-orm/libsql/migrator";
import * as first from "./drizzle-schema-1.ts";
import * as schema from "./drizzle-schema-2.ts";
import { authToken, killLeader, mentions, url } from "./scenario.ts";

const { accounts, cards } = schema;
const db = drizzle({ connection: { url, authToken }, schema });
const migrationsFolder = "drizzle-migrations";

function kit(command: string, version: number, ...flags: string[]): string {
  const program = fileURLToPath(new URL("bin.cjs", import.meta.resolve("drizzle-kit")));
  const schemaFlag = `--schema=drizzle-schema-${version}.ts`;
  return execFileSync(process.execPath, [program, command, schemaFlag, ...flags]).toString();
}

async function migrateTo(version: number): Promise<void> {
  // The dialect `sqlite` rebuilds the table. `drizzle-push.ts` tests the ALTER COLUMN of the dialect `turso`.
  kit("generate", version, "--dialect=sqlite", `--out=${migrationsFolder}`);
  await migrate(db, { migrationsFolder });
}

rmSync(migrationsFolder, { recursive: true, force: true });
await migrateTo(1);
// An instance caches the columns of each table, so the first schema needs its own.
const old = drizzle({ client: db.$client });
await old.batch([
  old.insert(first.accounts).values(["Ada", "Grace"].map((owner) => ({ owner, balance: 100 }))),
  old.insert(first.cards).values({ account: 1 }),
]);
await migrateTo(2);
assert.match(kit("push", 2, "--dialect=turso", `--url=${url}`, `--auth-token=${authToken}`), /No changes detected/);

const card = { id: 2, account: 1, expires: new Date("2031-05-01T00:00:00Z"), key: Buffer.from([0, 255]) };
assert.deepEqual(await db.insert(cards).values(card).returning(), [card]);
const ada = await db.query.accounts.findFirst({ with: { cards: { columns: { id: true } } } });
assert.deepEqual(ada, { id: 1, owner: "Ada", balance: 100, cards: [{ id: 1 }, { id: 2 }] });
await assert.rejects(db.insert(accounts).values({ owner: "Ada" }), mentions("UNIQUE constraint failed"));

const canceled = db.transaction(async (tx) => {
  await tx.delete(accounts);
  assert.equal(await tx.$count(cards), 0);
  tx.rollback();
});
await assert.rejects(canceled, TransactionRollbackError);
assert.equal(await db.$count(cards), 2);

await db.transaction(async (tx) => {
  const add = (id: number, amount: number) =>
    tx
      .update(accounts)
      .set({ balance: sql`${accounts.balance} + ${amount}` })
      .where(eq(accounts.id, id));
  await add(1, -30);
  const fee = tx.transaction(async (nested) => {
    await add(1, -5);
    await killLeader();
    nested.rollback();
  });
  await assert.rejects(fee, TransactionRollbackError);
  await add(2, 30);
});
