// Runs 24 transactions at once, of which every third rolls back; see `several_transactions` in `libsql.rs`.

import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { mentions } from "./scenario.ts";

/** Runs a statement within a transaction. */
type Execute = (sql: string) => Promise<unknown>;

/** Runs `work` in one transaction of a library. */
export type Transaction = (work: (execute: Execute) => Promise<void>) => Promise<unknown>;

async function order(transaction: Transaction, number: number): Promise<void> {
  const isCancelled = number % 3 === 0;
  const insert = `INSERT INTO notes (text) VALUES ('order ${number}')`;
  const beginnings = [
    [insert],
    [`WITH unused AS (SELECT 1) ${insert}`],
    ["SAVEPOINT first", insert, "RELEASE first"],
    [`CREATE TABLE order_${number} (a)`, insert],
  ];
  const result = transaction(async (execute) => {
    for (const sql of beginnings[number % 4]) await execute(sql);
    await setTimeout(5);
    await execute(insert);
    if (isCancelled) throw new Error("cancelled");
  });
  await (isCancelled ? assert.rejects(result, mentions("cancelled")) : result);
}

export async function runOrders(transaction: Transaction): Promise<void> {
  await Promise.all(Array.from({ length: 24 }, (_, number) => order(transaction, number)));
}
