package main

import (
	"fmt"
	"math"
	"os"
	"runtime"
)

var counts = map[any][]int{"a": {1}, "b": {2}, "nil": nil, 0.0: {0}}

var changes = map[string]func(){
	"assign": func() {
		for range 2 {
			for _, key := range []any{"a", "nil", "new", math.Copysign(0, -1)} {
				counts[key] = append(counts[key], 7)
			}
		}
		for i := range 5000 {
			counts[i] = nil
		}
	},
	"delete": func() {
		for _, key := range []string{"a", "new"} {
			delete(counts, key)
			counts[key] = []int{7}
			delete(counts, key)
		}
		delete(counts, "b")
		counts["b"] = nil
	},
	"clear": func() {
		counts["a"], counts["new"] = nil, nil
		clear(counts)
		counts["b"] = []int{7}
		clear(counts)
		counts["nil"] = []int{7}
	},
}

// undoChange has a worker change a map only in its member, and then start again at home. Both processes print the map.
func undoChange(name string) {
	done := make(chan struct{})
	go worker(func() {
		if os.Getpid() != home {
			changes[name]()
			runtime.GC()
		}
		for page := range pages {
			get(page)
		}
		counts["b"] = append(counts["b"], 3) // which takes the version that the member has given back
	}, done)
	<-done

	lines := make(chan string, 1)
	describeCounts(lines)
	fmt.Print(<-lines)
	go describeCounts(lines)
	fmt.Print(<-lines)
}

func describeCounts(lines chan string) {
	byText := map[string][]int{}
	for key, count := range counts {
		byText[fmt.Sprint(key)] = count
	}
	lines <- fmt.Sprintln("at home:", os.Getpid() == home, byText)
}
