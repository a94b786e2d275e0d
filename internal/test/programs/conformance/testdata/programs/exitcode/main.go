// os.Exit in a goroutine, output of the log package, a recovered panic before it.
package main

import (
	"fmt"
	"log"
	"os"
	"time"
)

func main() {
	log.SetFlags(0)
	log.SetOutput(os.Stdout)
	log.SetPrefix("app: ")
	done := make(chan string)
	go func() {
		defer func() { done <- fmt.Sprint("recovered: ", recover()) }()
		var m map[string]int
		m["x"] = 1
	}()
	log.Println(<-done)
	go func() {
		log.Println("leaving")
		os.Exit(7)
	}()
	time.Sleep(time.Hour)
	fmt.Println("not reached")
}
