// A goroutine that is given an iterator over a map stays with it. One that is given a pool of connections need not.
package main

import (
	"database/sql"
	"fmt"
	"net/http"
	"reflect"
)

func fetch(t *http.Transport, results chan<- any) { results <- t.MaxIdleConns }

func query(db *sql.DB, results chan<- any) { results <- db.Stats().OpenConnections }

func advance(entries *reflect.MapIter, results chan<- any) { results <- entries.Next() }

func main() {
	results := make(chan any)
	go fetch(&http.Transport{MaxIdleConns: 3}, results)
	fmt.Println(<-results)
	db := new(sql.DB)
	go query(db, results)
	fmt.Println(<-results)

	entries := reflect.ValueOf(map[int]string{1: "one"}).MapRange()
	go advance(entries, results)
	fmt.Println(<-results, entries.Value())
}
