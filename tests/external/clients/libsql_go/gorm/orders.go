package main

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"gorm.io/gorm"
)

var errCancelled = errors.New("cancelled")

// runOrders runs 24 transactions at once, with GORM or with plain database/sql. Every third rolls back; see
// several_transactions in libsql.rs.
func runOrders(db *gorm.DB, library string) {
	var orders sync.WaitGroup
	for number := range 24 {
		orders.Go(func() {
			order := orderWithGorm
			if library == "sql" {
				order = orderWithSQL
			}
			if err := order(db, number); !errors.Is(err, errCancelled) {
				check(err)
			}
		})
	}
	orders.Wait()
}

func orderWithGorm(db *gorm.DB, number int) error {
	return db.Transaction(func(tx *gorm.DB) error {
		return place(number, func(sql string) { check(tx.Exec(sql).Error) })
	})
}

func orderWithSQL(db *gorm.DB, number int) error {
	pool, err := db.DB()
	check(err)
	tx, err := pool.Begin()
	check(err)
	defer tx.Rollback()
	err = place(number, func(sql string) {
		_, err := tx.Exec(sql)
		check(err)
	})
	if err != nil {
		return err
	}
	return tx.Commit()
}

func place(number int, execute func(sql string)) error {
	insert := fmt.Sprintf("INSERT INTO notes (text) VALUES ('order %d')", number)
	beginnings := [][]string{
		{insert},
		{"WITH unused AS (SELECT 1) " + insert},
		{"SAVEPOINT first", insert, "RELEASE first"},
		{fmt.Sprintf("CREATE TABLE order_%d (a)", number), insert},
	}
	for _, sql := range beginnings[number%4] {
		execute(sql)
	}
	time.Sleep(5 * time.Millisecond)
	execute(insert)
	if number%3 == 0 {
		return errCancelled
	}
	return nil
}
