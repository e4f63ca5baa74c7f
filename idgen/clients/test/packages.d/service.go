// A service with GORM, as services.py describes it. `Order` is that of the recipe, and `ExistingOrder` its variant.
package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/jackc/pgx/v5/pgconn"
	"gorm.io/driver/postgres"
	"gorm.io/gorm"
	"gorm.io/gorm/clause"
	"gorm.io/gorm/logger"
)

// OldOrder has the ID of gorm.Model.
type OldOrder struct {
	ID   uint `gorm:"primarykey"`
	Item string
}

func (OldOrder) TableName() string      { return "orders" }
func (ExistingOrder) TableName() string { return "orders" }

// upsert inserts the order, or updates the row that has its item.
func upsert(db *gorm.DB, order any, update clause.OnConflict) error {
	update.Columns = []clause.Column{{Name: "item"}}
	return db.Clauses(update).Create(order).Error
}

func execute[Model any](db *gorm.DB, command, item string, count int, create func(item string) Model) error {
	order := create(item)
	switch command {
	case "migrate":
		return db.AutoMigrate(&order)
	case "insert":
		if count == 1 {
			return db.Create(&order).Error
		}
		slice := make([]Model, count)
		for index := range slice {
			slice[index] = order
		}
		return db.Create(&slice).Error
	case "insert-map":
		return db.Model(&order).Create(map[string]any{"Item": item}).Error
	case "insert-without-hooks":
		return db.Session(&gorm.Session{SkipHooks: true}).Create(&order).Error
	case "insert-selected":
		return db.Select("Item").Create(&order).Error
	case "insert-omitting":
		return db.Omit("ID").Create(&order).Error
	case "insert-with-id":
		return db.Create(&Order{ID: int64(count), Item: item}).Error
	case "upsert-all":
		return upsert(db, &order, clause.OnConflict{UpdateAll: true})
	case "upsert-item":
		return upsert(db, &order, clause.OnConflict{DoUpdates: clause.AssignmentColumns([]string{"item"})})
	case "upsert-id":
		return upsert(db, &order, clause.OnConflict{DoUpdates: clause.AssignmentColumns([]string{"id", "item"})})
	}
	panic(command)
}

func serve[Model any](create func(item string) Model) {
	server := postgres.Open("host=127.0.0.1 user=postgres port=" + os.Args[2])
	db, err := gorm.Open(server, &gorm.Config{Logger: logger.Discard})
	if err != nil {
		panic(err)
	}
	for {
		var command, item string
		var count int
		if _, err := fmt.Scanln(&command, &item, &count); err != nil {
			return
		}
		var refusal *pgconn.PgError
		if err := execute(db, command, item, count, create); err == nil {
			fmt.Println("ok")
		} else if errors.As(err, &refusal) {
			fmt.Println(refusal.Code, refusal.Message)
		} else {
			panic(err)
		}
	}
}

func main() {
	switch os.Args[1] {
	case "Order":
		serve(func(item string) Order { return Order{Item: item} })
	case "ExistingOrder":
		serve(func(item string) ExistingOrder { return ExistingOrder{Item: item} })
	default:
		serve(func(item string) OldOrder { return OldOrder{Item: item} })
	}
}
