// Command mended is a server whose critical sections and turns check that nothing changes in their middle. If something
// does, it exits with code 9.
package main

import (
	"bufio"
	"fmt"
	"maps"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// An operator changes Mark, and the server Uses.
type record struct{ Mark, Uses int }

type account struct {
	mu sync.Mutex
	record
}

type store struct {
	mu       sync.RWMutex
	price    record
	small    map[string]int
	accounts map[string]*account // lazy

	hits, visits atomic.Int64 // an operator changes the upper halves; visits is a statistic
	flags        sync.Map

	orders  chan int
	arrived *sync.Cond
	waitMu  sync.Mutex
	taken   int
	quota   int // only an operator changes it

	leaderMu sync.Mutex

	// Only the owner of the one active copy uses these.
	rooms map[string]int
	score record
}

const accounts = 600

var shop = &store{small: map[string]int{"a": 0}, accounts: map[string]*account{}, orders: make(chan int, 4), rooms: map[string]int{"a": 0}}

var (
	errands, turns = make(chan chan string), make(chan chan string)
	heartbeats     atomic.Int64
	logMu          sync.Mutex
)

func main() {
	shop.arrived = sync.NewCond(&shop.waitMu)
	for i := range accounts {
		shop.accounts[strconv.Itoa(i)] = new(account)
	}
	shop.flags.Store("a", 0)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	fmt.Println(listener.Addr())

	go runErrands()
	go own()
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		go func() {
			defer conn.Close()
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				command, argument, _ := strings.Cut(lines.Text(), " ")
				fmt.Fprintln(conn, serve(conn, command, argument))
			}
		}()
	}
}

func serve(conn net.Conn, command, argument string) any {
	switch command {
	case "read":
		return read(argument)
	case "write":
		return write(func() { time.Sleep(200 * time.Microsecond) })
	case "errand":
		return write(func() { ask(errands) })
	case "handoff":
		return handOff()
	case "add":
		for range 100 {
			shop.hits.Add(1)
			shop.visits.Add(1)
		}
	case "hits":
		return shop.hits.Load() >> 32
	case "visits":
		return shop.visits.Load() >> 32
	case "flag":
		flag, _ := shop.flags.Load("a")
		return flag
	case "order":
		return order()
	case "turn":
		return ask(turns)
	case "lead":
		lead()
	case "sweep":
		go sweep()
	case "spin":
		go spin()
	case "churn":
		churn()
	case "open":
		open(conn)
	case "await":
		return awaitQuota(conn)
	case "linger":
		return write(func() { linger(conn) })
	}
	return "ok"
}

func expect(what string, holds bool) {
	if !holds {
		fmt.Fprintln(os.Stderr, "torn:", what)
		os.Exit(9)
	}
}

func ask(worker chan chan string) string {
	reply := make(chan string)
	worker <- reply
	return <-reply
}

// read takes long, so that readers overlap. It returns the marks of the price, of the small map and of an account.
func read(key string) string {
	shop.mu.RLock()
	defer shop.mu.RUnlock()
	price, small, length, a := shop.price, maps.Clone(shop.small), len(shop.accounts), shop.accounts[key]
	time.Sleep(time.Millisecond)

	mark := -1
	if a != nil {
		a.mu.Lock()
		r := a.record
		compute()
		r.Uses++
		a.record, mark = r, r.Mark
		a.mu.Unlock()
	}
	expect("a reader", price == shop.price && maps.Equal(small, shop.small) && length == len(shop.accounts) && a == shop.accounts[key])
	return fmt.Sprint(price.Mark, small["a"], mark)
}

func write(meanwhile func()) int {
	shop.mu.Lock()
	defer shop.mu.Unlock()
	price := shop.price
	meanwhile()
	expect("a writer", price == shop.price)
	shop.price.Uses++
	return price.Mark
}

// handOff leaves its critical section to a goroutine that holds no lock as far as it knows.
func handOff() string {
	result := make(chan string)
	go func() {
		shop.mu.RLock()
		price := shop.price
		go func() {
			time.Sleep(time.Millisecond)
			expect("a section that another goroutine ends", price == shop.price)
			shop.mu.RUnlock()
			result <- strconv.Itoa(price.Mark)
		}()
	}()
	return <-result
}

func runErrands() {
	for reply := range errands {
		time.Sleep(100 * time.Microsecond)
		reply <- "ok"
	}
}

// order sends a value on the shared channel, and waits at the shared condition until some copy has taken one more.
func order() string {
	go func() {
		<-shop.orders
		shop.waitMu.Lock()
		shop.taken++
		shop.waitMu.Unlock()
		shop.arrived.Broadcast()
	}()

	shop.waitMu.Lock()
	before := shop.taken
	shop.waitMu.Unlock()
	shop.orders <- 1

	shop.waitMu.Lock()
	defer shop.waitMu.Unlock()
	for shop.taken == before {
		shop.arrived.Wait()
	}
	return "ok"
}

// own reads without a lock, takes locks and computes for long before it changes anything.
func own() {
	for reply := range turns {
		score, rooms := shop.score, maps.Clone(shop.rooms)
		for name, mark := range shop.rooms {
			compute()
			shop.flags.Load(name)
			logMu.Lock()
			compute()
			logMu.Unlock()
			expect("a range", rooms[name] == mark)
		}
		expect("a turn", score == shop.score && maps.Equal(rooms, shop.rooms))
		shop.score.Uses++
		reply <- fmt.Sprint(score.Mark, rooms["a"])
	}
}

func compute() {
	for began := time.Now(); time.Since(began) < 100*time.Microsecond; {
	}
}

// lead holds a lock for as long as the process lives.
func lead() {
	locked := make(chan bool)
	go func() {
		shop.leaderMu.Lock()
		locked <- true
		for range time.Tick(10 * time.Millisecond) {
		}
	}()
	<-locked
}

// sweep never blocks, and is nearly always in a critical section.
func sweep() {
	for {
		write(compute)
	}
}

func spin() {
	for {
		compute()
	}
}

// churn begins goroutines that are always in the kernel or in the runtime, or that wake each other.
func churn() {
	ping, pong := make(chan []byte), make(chan []byte)
	for _, work := range []func(){
		func() { _, _ = os.Stat(".") },
		func() { _ = fmt.Sprint(map[string][]int{"a": make([]int, 100)}) },
		func() { ping <- make([]byte, 100); <-pong },
		func() { pong <- <-ping },
		runtime.Gosched,
	} {
		go func() {
			for {
				work()
			}
		}()
	}
}

// open shares an account whose lock it has taken before, and holds that until the client has sent a further byte.
func open(conn net.Conn) {
	a := new(account)
	a.mu.Lock()
	defer a.mu.Unlock()

	shop.mu.Lock()
	shop.accounts["new"] = a
	shop.mu.Unlock()

	before := a.record
	fmt.Fprintln(conn, "holding")
	_, _ = conn.Read(make([]byte, 1))
	expect("a section that has shared its lock", before == a.record)
}

func awaitQuota(conn net.Conn) int {
	shop.waitMu.Lock()
	defer shop.waitMu.Unlock()
	fmt.Fprintln(conn, "waiting")
	for shop.quota == 0 {
		shop.arrived.Wait()
	}
	return shop.quota
}

// linger says when a pause has begun, and returns once the client has sent a further byte.
func linger(conn net.Conn) {
	go func() {
		for range time.Tick(time.Millisecond) {
			heartbeats.Add(1)
		}
	}()
	fmt.Fprintln(conn, "holding")

	for before := int64(-1); before != heartbeats.Load(); {
		before = heartbeats.Load()
		for range 10 {
			time.Sleep(time.Millisecond)
		}
	}
	fmt.Fprintln(conn, "pausing")
	_, _ = conn.Read(make([]byte, 1))
}
