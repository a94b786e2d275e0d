package main

import (
	"encoding/json"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// A sheet is what helpers change. Each cell and entry counts its changes, so one that is not taken back shows.
var sheet struct {
	cells   [4][1000]int
	entries map[int]int
}

// runHelpers prints the sheet as home sees it, and as a member does if one is left.
func runHelpers(scene string) {
	sheet.entries = map[int]int{}
	done := make(chan struct{})
	go worker(helperScenes[scene], done)
	<-done

	seen := make(chan string)
	go describeSheet(seen)
	fmt.Println(sumOfSheet(), <-seen, requests.Load(), "requests")
}

func describeSheet(seen chan string) { seen <- sumOfSheet() }

func sumOfSheet() string {
	sum := 0
	for _, row := range sheet.cells {
		for _, cell := range row {
			sum += cell
		}
	}
	return fmt.Sprint(sum, sheet.entries)
}

// fillSheet has a helper for each row. After their writes the helpers call then, and the caller calls meanwhile.
func fillSheet(then, meanwhile func()) {
	var mu sync.Mutex
	var written, helpers sync.WaitGroup

	sheet.cells[0][0]++
	for row := range sheet.cells {
		written.Add(1)
		helpers.Go(func() {
			for i := range sheet.cells[row] {
				sheet.cells[row][i]++
			}
			mu.Lock()
			sheet.entries[row%2]++
			mu.Unlock()
			written.Done()
			then()
		})
	}

	written.Wait()
	meanwhile()
	helpers.Wait()
}

func nothing() {}

// getWhileHelpersPoll makes a request while the helpers call pause in a loop.
func getWhileHelpersPoll(pause func()) {
	var isOver atomic.Bool
	fillSheet(func() {
		for !isOver.Load() {
			pause()
		}
	}, func() {
		get("/")
		isOver.Store(true)
	})
}

var helperScenes = map[string]func(){
	"compute": func() {
		fillSheet(nothing, nothing)
		get("/")
	},
	"lost": func() {
		get("/")
		fillSheet(nothing, die)
	},
	"slow to end": func() {
		fillSheet(func() { compute(uint64(os.Getpid()), 5_000_000) }, func() { get("/") })
	},

	// In these the family has an effect while helpers run.
	"request": func() { fillSheet(func() { get("/") }, nothing) },
	"spin":    func() { getWhileHelpersPoll(func() { compute(1, 1000) }) },
	"sleep":   func() { getWhileHelpersPoll(func() { time.Sleep(time.Millisecond) }) },
	"parse":   func() { getWhileHelpersPoll(func() { json.Unmarshal([]byte(`[1, {"a": "b"}]`), new(any)) }) },
	"queue": func() {
		var mu sync.Mutex
		fillSheet(func() {
			mu.Lock()
			defer mu.Unlock()
			get("/")
		}, nothing)
	},
	"not begun": func() {
		var helpers sync.WaitGroup
		for range 200 {
			helpers.Go(func() { requests.Add(1) })
		}
		fillSheet(nothing, helpers.Wait)
	},
}
