//go:build linux

// Command buffer moves a large buffer to a member, which reads it and then rewrites all of it. It prints
// the peak memory of the processes as multiples of the buffer. Its goroutines must be spread.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"time"
)

var homePid = os.Getpid()

// inMember runs f in a process that is not home.
func inMember(f func()) {
	for done := false; !done; {
		var wg sync.WaitGroup
		wg.Go(func() {
			if os.Getpid() != homePid {
				f()
				done = true
			}
		})
		wg.Wait()
	}
}

func value(i int, pass uint64) uint64 { return (uint64(i) + pass<<40) * 0x9e3779b97f4a7c15 }

func fill(words []uint64, pass uint64) {
	for i := range words {
		words[i] = value(i, pass)
	}
}

func check(words []uint64, pass uint64) {
	for i, word := range words {
		if word != value(i, pass) {
			log.Fatalf("word %d is wrong after pass %d", i, pass)
		}
	}
}

// peak returns the most memory that a process has had, in bytes.
func peak(pid int) (bytes float64) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err == nil {
		_, rest, _ := strings.Cut(string(status), "VmHWM:")
		_, err = fmt.Sscan(rest, &bytes)
	}
	if err != nil {
		log.Fatal(err)
	}
	return bytes * 1024
}

func main() {
	size := flag.Int("count", 256<<20, "bytes of the buffer")
	hub := flag.Int("hub", 0, "process id of the hub; 0 means that it is in the launcher")
	flag.Parse()

	words := make([]uint64, *size/8)
	fill(words, 1)

	var member int
	start := time.Now()
	inMember(func() { member = os.Getpid(); check(words, 1) })
	times := func(pid int) float64 { return peak(pid) / float64(*size) }
	v := map[string]float64{"read": max(times(homePid), times(member))}

	inMember(func() { fill(words, 2) })
	check(words, 2)
	v["seconds"] = time.Since(start).Seconds()

	v["home"], v["member"], v["launcher"] = times(homePid), times(member), times(os.Getppid())
	if v["hub"] = v["launcher"]; *hub != 0 {
		v["hub"] = times(*hub)
	}
	if err := json.NewEncoder(os.Stdout).Encode(v); err != nil {
		log.Fatal(err)
	}
}
