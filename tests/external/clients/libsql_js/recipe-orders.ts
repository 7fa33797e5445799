// Runs the orders with the manual's recipe for the library that the last argument names.

import { createClient } from "@libsql/client";
import { LibsqlDialect } from "@libsql/kysely-libsql";
import { drizzle } from "drizzle-orm/libsql";
import { CompiledQuery, Kysely } from "kysely";
import { db as knex } from "./knex-database.ts";
import { runOrders, type Transaction } from "./orders.ts";
import { url } from "./scenario.ts";
import { connect } from "./typeorm-database.ts";

const recipes: Record<string, () => Promise<Transaction>> = {
  client: async () => {
    const client = createClient({ url });
    return async (work) => {
      const tx = await client.transaction("write");
      try {
        await work((sql) => tx.execute(sql));
        await tx.commit();
      } finally {
        tx.close();
      }
    };
  },
  drizzle: async () => {
    const db = drizzle({ connection: { url } });
    return (work) => db.transaction((tx) => work(async (sql) => await tx.run(sql)));
  },
  kysely: async () => {
    const db = new Kysely<{ notes: { text: string } }>({ dialect: new LibsqlDialect({ url }) });
    return (work) => db.transaction().execute((tx) => work((sql) => tx.executeQuery(CompiledQuery.raw(sql))));
  },
  knex: async () => (work) => knex.transaction((tx) => work(async (sql) => await tx.raw(sql))),
  typeorm: async () => {
    const source = await connect([]);
    return (work) => source.transaction((manager) => work((sql) => manager.query(sql)));
  },
};

await runOrders(await recipes[process.argv[4]]());
await knex.destroy();
