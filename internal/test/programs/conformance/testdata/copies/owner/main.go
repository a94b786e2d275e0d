// A server whose accounts belong to one goroutine, which has no lock for them.
package main

import (
	"bufio"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

type accounts struct {
	a, b    int
	scratch int

	transfers atomic.Int64
	statsMu   sync.Mutex
	stats     int
	audit     []chan int
	deposits  []chan int
	deposited int // under statsMu
}

type session struct {
	mu   sync.Mutex
	hits int
}

var (
	bank     = &accounts{a: 100, audit: []chan int{make(chan int, 1000)}, deposits: []chan int{make(chan int, 10)}}
	sessions = map[int]*session{}

	turns    = make(chan func())
	logger   = log.New(struct{ io.Writer }{io.Discard}, "", 0) // package log takes no lock for io.Discard itself
	metric   atomic.Int64
	answered atomic.Bool
	writeMu  sync.Mutex
)

// releases are what an owner does between two writes without meaning to publish anything.
var releases = map[string]func(){
	"log":           func() { logger.Print("between") },
	"metric":        func() { metric.Add(1) },
	"sharedcounter": func() { bank.transfers.Add(1) },
	"sharedlock":    func() { bank.statsMu.Lock(); bank.stats++; bank.statsMu.Unlock() },
	"channel":       func() { make(chan int, 1) <- 1 },
	"sharedchannel": func() { bank.audit[0] <- 1 },
	"go":            func() { go func() {}() },
}

func main() {
	go func() {
		for turn := range turns {
			turn()
		}
	}()

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())
	book := sync.OnceFunc(func() {
		for range 4 {
			go bookDeposits()
		}
	})
	for {
		conn, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		book() // behind the join, which replaces the channel
		go serve(conn)
	}
}

// bookDeposits takes longer for a deposit than its client waits for the answer.
func bookDeposits() {
	for n := range bank.deposits[0] {
		logger.Print("taken")
		for began := time.Now(); time.Since(began) < time.Millisecond; {
		}
		bank.statsMu.Lock()
		bank.deposited += n
		bank.statsMu.Unlock()
	}
}

func serve(conn net.Conn) {
	defer conn.Close()
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		command, argument, _ := strings.Cut(lines.Text(), " ")
		if command == "convoy" {
			convoy(conn)
			continue
		}

		reply := make(chan string, 1)
		turns <- func() { handle(command, argument, reply) }
		fmt.Fprintln(conn, <-reply)
	}
}

// handle runs on the owner.
func handle(command, argument string, reply chan<- string) {
	n, _ := strconv.Atoi(argument)
	switch command {
	case "move":
		bank.a--
		releases[argument]()
		bank.b++
		reply <- "ok"
	case "die":
		bank.a--
		releases[argument]()
		computeAndDie()
	case "fatal":
		bank.a--
		logger.Print("between")
		os.Exit(1)
	case "deposit":
		bank.deposits[0] <- n
		reply <- "ok"
	case "replyanddie":
		bank.a--
		reply <- "ok"
		computeAndDie()
	case "endless":
		go func() {
			for bank.a--; ; {
				logger.Print("again")
				select {
				case reply <- "ok":
				default:
				}
			}
		}()
	case "overlap":
		// Each of the two is in a turn at nearly all times. They end when a client has had an answer meanwhile.
		for _, n := range []*int{&bank.a, &bank.b} {
			go func() {
				for ; !answered.Load(); time.Sleep(time.Microsecond) {
					*n++
					logger.Print("overlap")
					syscall.Nanosleep(&syscall.Timespec{Nsec: 20e6}, nil)
					*n--
				}
			}()
			time.Sleep(10 * time.Millisecond)
		}
		reply <- "ok"
	case "answered":
		answered.Store(true)
		reply <- "ok"
	case "read":
		bank.scratch++
		logger.Print("read")
		reply <- fmt.Sprint(bank.a, bank.b)
	case "deposited":
		bank.statsMu.Lock()
		reply <- fmt.Sprint(bank.deposited)
		bank.statsMu.Unlock()
	case "fill":
		for i := range n {
			sessions[i] = &session{hits: 1}
		}
		reply <- "ok"
	case "hits":
		s := sessions[n]
		s.mu.Lock()
		reply <- fmt.Sprint(s.hits)
		s.mu.Unlock()
	}
}

// convoy has the owner wait within its turn for a mutex whose holder waits for that turn to be stored.
func convoy(conn net.Conn) {
	debited := make(chan bool, 1)
	writeMu.Lock()
	turns <- func() {
		bank.a--
		debited <- true
		writeMu.Lock()
		bank.b++
		writeMu.Unlock()
	}
	<-debited
	fmt.Fprintln(conn, "ok")
	writeMu.Unlock()
	turns <- func() {} // the owner must have had the mutex before this goroutine takes it again
}

// computeAndDie takes ten times as long as a finished step waits for its commit.
func computeAndDie() {
	for began := time.Now(); time.Since(began) < 50*time.Millisecond; {
	}
	syscall.Kill(os.Getpid(), syscall.SIGKILL)
	select {}
}
