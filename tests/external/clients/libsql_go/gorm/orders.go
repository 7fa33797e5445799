package main

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"gorm.io/gorm"
)

const insertNote = "INSERT INTO notes (text) VALUES (?)"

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
		return place(number, func(text string) { check(tx.Exec(insertNote, text).Error) })
	})
}

func orderWithSQL(db *gorm.DB, number int) error {
	pool, err := db.DB()
	check(err)
	tx, err := pool.Begin()
	check(err)
	defer tx.Rollback()
	err = place(number, func(text string) {
		_, err := tx.Exec(insertNote, text)
		check(err)
	})
	if err != nil {
		return err
	}
	return tx.Commit()
}

func place(number int, insert func(text string)) error {
	insert(fmt.Sprint("order ", number))
	time.Sleep(5 * time.Millisecond)
	insert(fmt.Sprint("order ", number))
	if number%3 == 0 {
		return errCancelled
	}
	return nil
}
