// The monotonic clock never goes back from one goroutine to the next; zones travel.
package main

import (
	"fmt"
	"time"

	"corpus/internal/steps"
)

func main() {
	last, backwards := time.Now(), 0
	for range 20 {
		steps.InTurn(func() {
			if time.Since(last) < 0 || time.Now().Before(last) {
				backwards++
			}
			last = time.Now()
		})
	}
	steps.InTurn(func() { time.Sleep(time.Until(last.Add(5 * time.Millisecond))) })
	fmt.Println(backwards, time.Since(last) >= 5*time.Millisecond, last.Location() == time.Local)

	date := time.Date(2020, 2, 28, 23, 0, 0, 0, time.UTC)
	steps.Watch(func() any { return date }, func() { date = date.In(time.FixedZone("East", 7200)) }, func() { date = date.AddDate(1, 0, 0) })
}
