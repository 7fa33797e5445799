// Runs the orders with the manual's recipe for the library that the last argument names.

import { createClient } from "@libsql/client";
import { LibsqlDialect } from "@libsql/kysely-libsql";
import { drizzle } from "drizzle-orm/libsql";
import { sqliteTable, text } from "drizzle-orm/sqlite-core";
import { Kysely } from "kysely";
import { db as knex } from "./knex-database.ts";
import { runOrders, type Transaction } from "./orders.ts";
import { url } from "./scenario.ts";
import { connect } from "./typeorm-database.ts";

const INSERT = "INSERT INTO notes (text) VALUES (?)";

const recipes: Record<string, () => Promise<Transaction>> = {
  client: async () => {
    const client = createClient({ url });
    return async (work) => {
      const tx = await client.transaction("write");
      try {
        await work((text) => tx.execute({ sql: INSERT, args: [text] }));
        await tx.commit();
      } finally {
        tx.close();
      }
    };
  },
  drizzle: async () => {
    const notes = sqliteTable("notes", { text: text().notNull() });
    const db = drizzle({ connection: { url } });
    return (work) => db.transaction((tx) => work(async (text) => await tx.insert(notes).values({ text })));
  },
  kysely: async () => {
    const db = new Kysely<{ notes: { text: string } }>({ dialect: new LibsqlDialect({ url }) });
    return (work) =>
      db.transaction().execute((tx) => work((text) => tx.insertInto("notes").values({ text }).execute()));
  },
  knex: async () => (work) => knex.transaction((tx) => work(async (text) => await tx("notes").insert({ text }))),
  typeorm: async () => {
    const source = await connect([]);
    return (work) => source.transaction((manager) => work((text) => manager.query(INSERT, [text])));
  },
};

await runOrders(await recipes[process.argv[4]]());
await knex.destroy();
