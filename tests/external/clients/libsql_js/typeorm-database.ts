import { DataSource, type DataSourceOptions, type QueryRunner } from "typeorm";
import type { BetterSqlite3Driver } from "typeorm/driver/better-sqlite3/BetterSqlite3Driver.js";
import { BetterSqlite3QueryRunner } from "typeorm/driver/better-sqlite3/BetterSqlite3QueryRunner.js";
import { RemoteDatabase } from "./remote-database.ts";

let lastTurn = Promise.resolve();

// With SQLite, TypeORM mixes concurrent transactions on one connection. These runners take turns.
function createRunner(driver: BetterSqlite3Driver): QueryRunner {
  const runner = new BetterSqlite3QueryRunner(driver);
  const released = Promise.withResolvers<void>();
  let turn: Promise<void> | undefined;
  runner.connect = async () => {
    if (!turn) {
      turn = lastTurn;
      lastTurn = released.promise;
    }
    await turn;
    return driver.databaseConnection;
  };
  runner.release = async () => released.resolve();
  return runner;
}

export function connect(entities: DataSourceOptions["entities"]): Promise<DataSource> {
  const source = new DataSource({
    type: "better-sqlite3",
    driver: RemoteDatabase,
    database: "unused",
    entities,
  });
  source.driver.createQueryRunner = () => createRunner(source.driver as BetterSqlite3Driver);
  return source.initialize();
}
