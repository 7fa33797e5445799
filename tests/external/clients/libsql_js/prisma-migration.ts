// Has Prisma's schema engine write `migration.sql` for one stage of the migrations in `migration_tools.rs`.

import { writeFileSync } from "node:fs";
import { PrismaLibSql } from "@prisma/adapter-libsql";
import { bindMigrationAwareSqlAdapterFactory } from "@prisma/driver-adapter-utils";
import { type DiffTarget, SchemaEngine } from "@prisma/schema-engine-wasm";

function schema(stage: string): DiffTarget {
  const content = `
    datasource db {
      provider = "sqlite"
    }
    model users {
      id Int @id @default(autoincrement())
      name String${stage === "initial" ? "?" : ""} @unique
      ${stage === "bad" ? "" : "phone String?"}
      posts posts[]
    }
    model posts {
      id Int @id @default(autoincrement())
      author Int
      user users @relation(fields: [author], references: [id], onDelete: Cascade)
    }`;
  return { tag: "schemaDatamodel", files: [{ path: "schema.prisma", content }] };
}

const stage: string = process.argv[4];
const adapter = bindMigrationAwareSqlAdapterFactory(new PrismaLibSql({ url: ":memory:" }));
const engine = await SchemaEngine.new({ datamodels: undefined }, () => {}, adapter);
const { stdout } = await engine.diff({
  from: stage === "initial" ? { tag: "empty" } : schema("initial"),
  to: schema(stage),
  script: true,
  exitCode: null,
  filters: { externalTables: [], externalEnums: [] },
});
writeFileSync("migration.sql", stdout ?? "");
