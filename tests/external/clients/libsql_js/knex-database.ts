import { createRequire } from "node:module";
import knex from "knex";
import { RemoteDatabase } from "./remote-database.ts";

const require = createRequire(import.meta.url);
const SqliteClient: typeof knex.Client = require("knex/lib/dialects/better-sqlite3");

class RemoteClient extends SqliteClient {
  _driver() {
    return RemoteDatabase;
  }
}

export const db = knex({
  client: RemoteClient,
  connection: { filename: "unused" },
  useNullAsDefault: true,
});
