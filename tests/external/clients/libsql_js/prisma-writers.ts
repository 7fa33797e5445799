// Ordinary Prisma transactions, which only the URL makes concurrent.

import { PrismaLibSql } from "@prisma/adapter-libsql";
import { PrismaClient } from "./generated/client.ts";
import { url } from "./scenario.ts";
import { meetOtherWriters, runWriters } from "./writers.ts";

await runWriters(async (owner) => {
  // An adapter runs one transaction at a time.
  const prisma = new PrismaClient({ adapter: new PrismaLibSql({ url }) });
  await prisma.$transaction(
    async (tx) => {
      const account = await tx.account.create({ data: { owner, balance: 0 } });
      await meetOtherWriters();
      await tx.note.create({ data: { text: `${owner} has ${account.id}` } });
      // `update` would return the balance, which the other writers change.
      await tx.account.updateMany({ where: { owner: "bank" }, data: { balance: { increment: 1 } } });
    },
    { timeout: 120_000, maxWait: 120_000 },
  );
  await prisma.$disconnect();
});
