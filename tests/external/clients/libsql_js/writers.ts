// Runs 16 writers whose transactions are all open at once; see `concurrent_writers` in `libsql.rs`.

const WRITERS = 16;

const allHaveWritten = Promise.withResolvers<void>();
let waiting = 0;

/** Returns once every writer has called this function. */
export function meetOtherWriters(): Promise<void> {
  waiting += 1;
  if (waiting === WRITERS) allHaveWritten.resolve();
  return allHaveWritten.promise;
}

/** Runs each writer's transaction once, without retries. */
export async function runWriters(transaction: (owner: string) => Promise<void>): Promise<void> {
  await Promise.all(Array.from({ length: WRITERS }, (_, number) => transaction(`writer ${number}`)));
}
