// Runs the orders with the manual's recipe for Prisma.

import { PrismaLibSql } from "@prisma/adapter-libsql";
import { PrismaClient } from "./generated/client.ts";
import { runOrders } from "./orders.ts";
import { url } from "./scenario.ts";

const prisma = new PrismaClient({ adapter: new PrismaLibSql({ url: `${url}/begin/immediate/` }) });
const options = { timeout: 120_000, maxWait: 120_000 };

await runOrders((work) => prisma.$transaction((tx) => work((sql) => tx.$executeRawUnsafe(sql)), options));
await prisma.$disconnect();
