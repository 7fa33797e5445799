// Ordinary Drizzle transactions, which only the URL makes concurrent.

import { eq, sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/libsql";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { accounts } from "./drizzle-schema-2.ts";
import { url } from "./scenario.ts";
import { meetOtherWriters, runWriters } from "./writers.ts";

const notes = sqliteTable("notes", { id: integer().primaryKey(), text: text().notNull() });
const db = drizzle({ connection: { url } });

await runWriters((owner) =>
  db.transaction(async (tx) => {
    const [account] = await tx.insert(accounts).values({ owner }).returning();
    await meetOtherWriters();
    await tx.insert(notes).values({ text: `${owner} has ${account.id}` });
    const balance = sql`${accounts.balance} + 1`;
    await tx.update(accounts).set({ balance }).where(eq(accounts.owner, "bank"));
  }),
);
