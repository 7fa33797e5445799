import { DataSource, type DataSourceOptions } from "typeorm";
import { RemoteDatabase } from "./remote-database.ts";

export function connect(entities: DataSourceOptions["entities"]): Promise<DataSource> {
  return new DataSource({
    type: "better-sqlite3",
    driver: RemoteDatabase,
    database: "unused",
    entities,
  }).initialize();
}
