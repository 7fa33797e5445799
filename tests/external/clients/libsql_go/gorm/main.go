// An application that uses the manual's recipe for GORM: migrations, associations, transactions and a failover; see
// libsql.rs.
package main

import (
	"bufio"
	"bytes"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"gorm.io/gorm"
)

type Account struct {
	ID      int
	Owner   string `gorm:"unique"`
	Balance int
	Cards   []Card `gorm:"constraint:OnDelete:CASCADE"`
}

type Card struct {
	ID        int
	AccountID int
	Key       []byte
	Expires   time.Time
}

func main() {
	db, err := connect()
	check(err)
	if len(os.Args) > 3 {
		runOrders(db, os.Args[3])
		return
	}
	check(db.AutoMigrate(&Account{}, &Card{}))
	card := Card{Key: []byte{0, 255}, Expires: time.Date(2031, 5, 1, 12, 30, 0, 0, time.UTC)}
	check(db.Create([]Account{{Owner: "Ada", Balance: 100, Cards: []Card{card}}, {Owner: "Grace", Balance: 100}}).Error)
	// This rebuilds the table, which must not delete the cards.
	check(db.Migrator().AlterColumn(&Account{}, "Balance"))
	check(db.AutoMigrate(&Account{}, &Card{}))

	err = db.Transaction(func(tx *gorm.DB) error {
		check(tx.Delete(&Account{ID: 1}).Error)
		return tx.Create(&Account{Owner: "Grace"}).Error
	})
	if err == nil || !strings.Contains(err.Error(), "UNIQUE constraint failed") {
		log.Panicf("found %v, expected a duplicate key", err)
	}
	var ada Account
	check(db.Preload("Cards").First(&ada, 1).Error)
	if len(ada.Cards) != 1 || !bytes.Equal(ada.Cards[0].Key, card.Key) || !ada.Cards[0].Expires.Equal(card.Expires) {
		log.Panicf("found %v, expected %v", ada.Cards, card)
	}
	check(db.Transaction(transfer))
}

func transfer(tx *gorm.DB) error {
	check(tx.Model(&Account{ID: 1}).Update("balance", gorm.Expr("balance - 30")).Error)
	fmt.Println("kill the leader")
	_, err := bufio.NewReader(os.Stdin).ReadString('\n')
	check(err)
	return tx.Model(&Account{ID: 2}).Update("balance", gorm.Expr("balance + 30")).Error
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}
