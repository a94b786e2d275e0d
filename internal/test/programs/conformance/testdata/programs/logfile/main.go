// The standard logger is pointed at a file while goroutines that use it already run.
package main

import (
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

func main() {
	start := make(chan bool)
	var wg sync.WaitGroup
	for i := range 4 {
		wg.Go(func() { <-start; log.Print("worker-", i) })
	}
	time.Sleep(5 * time.Millisecond)

	f, err := os.Create("log")
	if err != nil {
		panic(err)
	}
	log.SetFlags(0)
	log.SetOutput(f)
	close(start)
	wg.Wait()
	f.Close()

	text, _ := os.ReadFile("log")
	fmt.Println(slices.Sorted(strings.FieldsSeq(string(text))))
}
