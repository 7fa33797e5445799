// Round-trips a large ID, a BLOB and a backup through the generated client; see generated_clients.rs.
package main

import (
	"context"
	"log"
	"net/http"
	"os"
	"reflect"

	"scenario/rq"
)

const id = 1<<53 - 1

func main() {
	configuration := rq.NewConfiguration()
	configuration.Servers[0].URL = os.Args[1]
	client, ctx := rq.NewAPIClient(configuration), context.Background()

	insert := []any{"INSERT INTO t VALUES (?, ?, ?, ?, ?)", int64(id), []int{0, 255}, 0.1, "é", nil}
	inserted := must(client.SQLAPI.Execute(ctx).RequestBody([]any{insert}).Execute())
	equal(inserted.Results[0].GetLastInsertId(), int64(id))
	equal(len(must(client.HistoryAPI.ListWrites(ctx).Execute()).Writes) > 0, true)

	backup := must(client.BackupAPI.Backup(ctx).Execute())
	defer os.Remove(backup.Name())
	deleted := must(client.SQLAPI.ExecuteOrQuery(ctx).RequestBody([]any{"DELETE FROM t"}).Execute())
	equal(deleted.Results[0].GetRowsAffected(), int64(1))
	must(client.BackupAPI.Load(ctx).Body(backup).Execute())

	selected := must(client.SQLAPI.Query(ctx).RequestBody([]any{"SELECT * FROM t"}).BlobArray(rq.TRUE).Execute())
	equal(selected.Results[0].Values, [][]any{{float64(id), []any{0.0, 255.0}, 0.1, "é", nil}})

	must(client.ClusterAPI.ListMembers(ctx).Execute())
	must(client.MonitoringAPI.GetStatus(ctx).Execute())
}

func must[T any](value T, _ *http.Response, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func equal(found, expected any) {
	if !reflect.DeepEqual(found, expected) {
		log.Panicf("found %#v, expected %#v", found, expected)
	}
}
