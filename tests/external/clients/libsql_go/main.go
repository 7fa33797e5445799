// An application that uses database/sql with libsql-client-go, and goose: migrations, values, transactions and a
// failover. Its arguments are the directory of the migrations, the URL and the token; see libsql.rs.
// With a further argument, it only migrates; see migration_tools.rs.
package main

import (
	"bufio"
	"database/sql"
	"fmt"
	"log"
	"net/url"
	"os"
	"reflect"
	"strings"
	"time"

	"github.com/pressly/goose/v3"
	sqlmigrate "github.com/rubenv/sql-migrate"
	_ "github.com/tursodatabase/libsql-client-go/libsql"
)

func main() {
	db := must(sql.Open("libsql", os.Args[2]+"?authToken="+url.QueryEscape(os.Args[3])))
	check(db.Ping())
	check(goose.SetDialect("turso"))
	if len(os.Args) > 4 && os.Args[4] == "sql-migrate" {
		must(sqlmigrate.Exec(db, "sqlite3", sqlmigrate.FileMigrationSource{Dir: os.Args[1]}, sqlmigrate.Up))
		return
	}
	if len(os.Args) > 4 {
		check(goose.Up(db, os.Args[1]))
		return
	}
	migrate(db, os.Args[1])
	openAccounts(db)
	transfer(db)
	check(db.Close())
}

func migrate(db *sql.DB, directory string) {
	fails(goose.Up(db, directory), "no such table: missing")
	equal(must(goose.GetDBVersion(db)), int64(2))
	check(goose.Down(db, directory))
	var tables int
	check(db.QueryRow("SELECT count(*) FROM sqlite_schema WHERE name IN ('loans', 'cards')").Scan(&tables))
	equal(tables, 0)
	check(goose.UpTo(db, directory, 2))
}

func openAccounts(db *sql.DB) {
	opened, key := time.Date(2031, 5, 1, 12, 30, 0, 0, time.UTC), []byte{0, 255}
	tx := must(db.Begin())
	insert := must(tx.Prepare("INSERT INTO accounts (owner, balance, opened, key) VALUES (?, 100, ?, ?)"))
	for index, owner := range []string{"Ada", "Grace"} {
		equal(must(must(insert.Exec(owner, opened, key)).LastInsertId()), int64(index+1))
	}
	check(tx.Commit())

	var storedTime time.Time
	var storedKey []byte
	row := db.QueryRow("SELECT opened, key FROM accounts WHERE owner = :owner", sql.Named("owner", "Ada"))
	check(row.Scan(&storedTime, &storedKey))
	equal(storedTime.UTC(), opened)
	equal(storedKey, key)
	_, err := db.Exec("INSERT INTO cards VALUES (9)")
	fails(err, "FOREIGN KEY constraint failed")

	tx = must(db.Begin())
	equal(must(must(tx.Exec("DELETE FROM accounts")).RowsAffected()), int64(2))
	check(tx.Rollback())
}

func transfer(db *sql.DB) {
	const add = "UPDATE accounts SET balance = balance + ? WHERE id = ?"
	tx := must(db.Begin())
	_, err := tx.Exec(add, -300, 1)
	fails(err, "overdrawn")
	must(tx.Exec(add, -30, 1))
	fmt.Println("kill the leader")
	must(bufio.NewReader(os.Stdin).ReadString('\n'))
	must(tx.Exec(add, 30, 2))
	check(tx.Commit())
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func equal(found, expected any) {
	if !reflect.DeepEqual(found, expected) {
		log.Panicf("found %#v, expected %#v", found, expected)
	}
}

func fails(err error, text string) {
	if err == nil || !strings.Contains(err.Error(), text) {
		log.Panicf("found %v, expected an error with %q", err, text)
	}
}
