// This server counts as a sharded cache does. All its counters but the votes are statistics.
package main

import (
	"bufio"
	"crypto/subtle"
	"fmt"
	"log"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

type stats struct {
	hits     int64
	name     string
	misses   atomic.Uint32
	byStatus [3]int64
}

type shard struct {
	mu    sync.RWMutex
	stats stats
	block [64]byte
}

type visitor struct {
	name  string
	views atomic.Int64
}

type row struct{ views atomic.Int64 }

type cache struct {
	shards []*shard

	mu       sync.Mutex
	visitors map[int]*visitor
	rows     []row
}

var (
	requests atomic.Int32
	totals   struct{ votes, drained atomic.Int64 }
)

func main() {
	c := &cache{visitors: map[int]*visitor{}}
	for range 1024 {
		c.shards = append(c.shards, new(shard))
	}

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())
	for {
		conn, err := listener.Accept()
		if err != nil {
			select {} // the copy drains, and the signal ends it
		}
		go c.serve(conn)
	}
}

func (c *cache) serve(conn net.Conn) {
	defer conn.Close()
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		command, argument, _ := strings.Cut(lines.Text(), " ")
		n, _ := strconv.Atoi(argument)
		fmt.Fprintln(conn, c.perform(command, n))
	}
}

func (c *cache) perform(command string, n int) any {
	switch s := c.shards[n%len(c.shards)]; command {
	case "get":
		s.mu.RLock()
		s.stats.misses.Add(1)
		s.mu.RUnlock()
		atomic.AddInt64(&s.stats.hits, 1)
	case "hit":
		atomic.AddInt64(&s.stats.hits, 1)
	case "hits":
		return atomic.LoadInt64(&s.stats.hits)
	case "stats":
		return c.sum()
	case "scrape":
		go func() {
			for {
				c.sum()
			}
		}()
	case "reset":
		s.mu.Lock()
		s.stats = stats{name: "reset"}
		s.mu.Unlock()
	case "mix":
		s.mu.Lock()
		subtle.XORBytes(s.block[:], s.block[:], s.block[:])
		log.Print("mixed")
		time.Sleep(time.Hour)
	case "name":
		s.mu.RLock()
		defer s.mu.RUnlock()
		return s.stats.name

	case "request":
		requests.Add(1)
	case "requests":
		return requests.Load()
	case "store":
		requests.Store(int32(n))
	case "draw":
		return requests.Add(1)

	case "fill":
		totals.drained.Add(1)
	case "drain":
		return totals.drained.Swap(0)
	case "vote":
		totals.votes.Add(1)
	case "votes":
		return totals.votes.Load()

	case "view":
		c.visitor(n).views.Add(1)
	case "views":
		return c.visitor(n).views.Load()
	case "crowd":
		return c.viewAll(n)
	case "audit":
		c.mu.Lock()
		defer c.mu.Unlock()
		requests.Add(1)
		return requests.Load()
	case "collect":
		runtime.GC()
	case "exit":
		os.Exit(0)
	}
	return "ok"
}

// sum loads five counters of each shard.
func (c *cache) sum() (sum int64) {
	for _, s := range c.shards {
		sum += atomic.LoadInt64(&s.stats.hits) + int64(s.stats.misses.Load())
		for i := range s.stats.byStatus {
			sum += atomic.LoadInt64(&s.stats.byStatus[i])
		}
	}
	return sum
}

func (c *cache) visitor(n int) *visitor {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.visitors[n] == nil {
		c.visitors[n] = &visitor{name: strconv.Itoa(n)}
	}
	return c.visitors[n]
}

// viewAll adds to counters in a lazy map and in each chunk of a lazy array, and returns their sum if the amount is 0.
func (c *cache) viewAll(amount int) (sum int64) {
	c.mu.Lock()
	if c.rows == nil {
		c.rows = make([]row, 1<<18)
	}
	rows := c.rows
	c.mu.Unlock()

	for i := range 600 {
		for _, views := range []*atomic.Int64{&c.visitor(i).views, &rows[i*400].views} {
			if amount == 0 {
				sum += views.Load()
			} else {
				views.Add(int64(amount))
			}
		}
	}
	return sum
}
