package main

import (
	"net/url"
	"os"

	_ "github.com/tursodatabase/libsql-client-go/libsql"
	"gorm.io/driver/sqlite"
	"gorm.io/gorm"
)

func connect() (*gorm.DB, error) {
	token := url.QueryEscape(os.Getenv("DATABASE_AUTH_TOKEN"))
	dsn := os.Getenv("DATABASE_URL") + "?authToken=" + token
	return gorm.Open(sqlite.New(sqlite.Config{DriverName: "libsql", DSN: dsn}))
}
