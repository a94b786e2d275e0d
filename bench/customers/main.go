// Command customers is an ordinary program with a large map. It checks every value that it reads,
// and prints its figures as JSON.
//
//	customers COUNT
package main

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// A customer takes 1 KiB, in three objects.
type customer struct {
	id, balance int
	name        string
	history     []byte
	address     [56]byte
}

const (
	historySize = 896
	changeEvery = 64 // every so many customers get a balance
	readers     = 32
)

var (
	customers = map[int]*customer{}

	// These fit into memory.
	byNumber = map[int]*customer{}
	byName   = map[string]*customer{}
)

func newCustomer(id int) *customer {
	c := &customer{id: id, name: "c" + strconv.Itoa(id), history: make([]byte, historySize)}
	for i := 0; i < historySize; i += 8 {
		binary.LittleEndian.PutUint64(c.history[i:], noise(id, i))
	}
	c.address[id%len(c.address)] = 1
	return c
}

func noise(id, offset int) uint64 { return uint64(id*historySize+offset) * 0x9e3779b97f4a7c15 }

func check(id int, c *customer) {
	number, _ := strconv.Atoi(c.name[1:])
	right := c.id == id && number == id && c.address[id%len(c.address)] == 1 && (c.balance == 1) == (id%changeEvery == 0)
	for i := 0; i < historySize; i += 8 {
		right = right && binary.LittleEndian.Uint64(c.history[i:]) == noise(id, i)
	}
	if !right {
		log.Fatalf("customer %d is wrong: %+v", id, c)
	}
}

func main() {
	count, err := strconv.Atoi(os.Args[len(os.Args)-1])
	if err != nil {
		log.Fatal("usage: customers COUNT")
	}

	figures := map[string]float64{"objects": float64(count) * 1024}
	figures["hit-number"], figures["hit-name"] = timeHits(min(count, 25000), min(count/1000+1, 400))
	timeAccess(count, figures)
	figures["memory"], figures["parent"] = peakMemory(os.Getpid()), peakMemory(os.Getppid())
	figures["times"] = figures["objects"] / max(figures["memory"], figures["parent"])
	if err := json.NewEncoder(os.Stdout).Encode(figures); err != nil {
		log.Fatal(err)
	}
}

func rate(count int, work func()) float64 {
	began := time.Now()
	work()
	return float64(count) / time.Since(began).Seconds()
}

// timeHits returns the seconds for a lookup in random order, in the best of some rounds.
func timeHits(count, rounds int) (number, name float64) {
	ids, names := rand.Perm(count), make([]string, count)
	for i, id := range ids {
		c := &customer{id: i, name: "c" + strconv.Itoa(i)}
		byNumber[i], byName[c.name], names[i] = c, c, "c"+strconv.Itoa(id)
	}

	sum := 0
	for range rounds {
		number = max(number, rate(count, func() {
			for _, id := range ids {
				sum += byNumber[id].id
			}
		}))
		name = max(name, rate(count, func() {
			for _, key := range names {
				sum -= byName[key].id
			}
		}))
	}
	if sum != 0 {
		log.Fatal("the two maps differ")
	}
	byNumber, byName = nil, nil
	return 1 / number, 1 / name
}

func timeAccess(count int, figures map[string]float64) {
	figures["fill"] = rate(count, func() {
		for id := range count {
			customers[id] = newCustomer(id)
		}
	})
	figures["change"] = rate(count/changeEvery, func() {
		for id := 0; id < count; id += changeEvery {
			customers[id].balance++
		}
	})

	figures["range"] = rate(count, func() {
		sum := 0
		for id, c := range customers {
			check(id, c)
			sum += id + 1
		}
		if sum != count*(count+1)/2 || len(customers) != count {
			log.Fatal("the range has left out or repeated customers")
		}
	})
	figures["ascending"] = rate(count/4, func() {
		for id := range count / 4 {
			check(id, customers[id])
		}
	})

	lookups := min(count/8, 400e3)
	figures["random"] = rate(lookups, func() { readAtRandom(lookups) })
	figures["random-many"] = rate(lookups, func() {
		var wg sync.WaitGroup
		for range readers {
			wg.Go(func() { readAtRandom(lookups / readers) })
		}
		wg.Wait()
	})
}

func readAtRandom(lookups int) {
	for range lookups {
		id := rand.IntN(len(customers))
		check(id, customers[id])
	}
}

// peakMemory returns the greatest resident size that a process has had, in bytes.
func peakMemory(pid int) (size float64) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err == nil {
		_, line, _ := strings.Cut(string(status), "VmHWM:")
		_, err = fmt.Sscan(line, &size)
	}
	if err != nil {
		log.Fatal(err)
	}
	return size * 1024
}
