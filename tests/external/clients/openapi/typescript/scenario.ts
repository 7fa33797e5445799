// Round-trips a large ID, a BLOB and a backup through the generated client; see `generated_clients.rs`.

import assert from "node:assert/strict";
import { BackupApi, ClusterApi, Configuration, HistoryApi, MonitoringApi, SQLApi } from "./rq";

const row = [2 ** 53 - 1, [0, 255], 0.1, "é", null];

async function main(): Promise<void> {
  const configuration = new Configuration({ basePath: process.argv[2] });
  const sql = new SQLApi(configuration);
  const backups = new BackupApi(configuration);

  const inserted = await sql.execute({ requestBody: [["INSERT INTO t VALUES (?, ?, ?, ?, ?)", ...row]] });
  assert.equal(inserted.results[0].lastInsertId, row[0]);
  assert.ok((await new HistoryApi(configuration).listWrites()).writes?.length);

  const backup = await backups.backup();
  const deleted = await sql.executeOrQuery({ requestBody: ["DELETE FROM t"] });
  assert.equal(deleted.results[0].rowsAffected, 1);
  await backups.load({ body: backup });

  const selected = await sql.query({ requestBody: ["SELECT * FROM t"], blobArray: "true" });
  assert.deepEqual(selected.results[0].values, [row]);

  assert.match(JSON.stringify(await new ClusterApi(configuration).listMembers()), /"leader":true/);
  await new MonitoringApi(configuration).getStatus();
}

void main();
