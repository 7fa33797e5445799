"""Round-trips a large ID, a BLOB and a backup through the generated client; see `generated_clients.rs`."""

import sys

import rq_api

ROW = [2**53 - 1, [0, 255], 0.1, "é", None]

client = rq_api.ApiClient(rq_api.Configuration(host=sys.argv[1]))
sql, backups = rq_api.SQLApi(client), rq_api.BackupApi(client)

inserted = sql.execute([["INSERT INTO t VALUES (?, ?, ?, ?, ?)", *ROW]])
assert inserted.results[0].last_insert_id == ROW[0], inserted
assert rq_api.HistoryApi(client).list_writes().writes

backup = backups.backup()
assert sql.execute_or_query(["DELETE FROM t"]).results[0].rows_affected == 1
backups.load(backup)

selected = sql.query(["SELECT * FROM t"], blob_array=rq_api.Flag.TRUE)
assert selected.results[0].values == [ROW], selected

rq_api.ClusterApi(client).list_members()
rq_api.MonitoringApi(client).get_status()
