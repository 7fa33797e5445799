// Runs 24 transactions at once, of which every third rolls back; see `several_transactions` in `libsql.rs`.

import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import { mentions } from "./scenario.ts";

/** Adds a note within a transaction. */
type Insert = (text: string) => Promise<unknown>;

/** Runs `work` in one transaction of a library. */
export type Transaction = (work: (insert: Insert) => Promise<void>) => Promise<unknown>;

async function order(transaction: Transaction, number: number): Promise<void> {
  const isCancelled = number % 3 === 0;
  const result = transaction(async (insert) => {
    await insert(`order ${number}`);
    await setTimeout(5);
    await insert(`order ${number}`);
    if (isCancelled) throw new Error("cancelled");
  });
  await (isCancelled ? assert.rejects(result, mentions("cancelled")) : result);
}

export async function runOrders(transaction: Transaction): Promise<void> {
  await Promise.all(Array.from({ length: 24 }, (_, number) => order(transaction, number)));
}
