// This server answers one command on each line. Its commands use all that copies share.
package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"log"
	"math/big"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

type account struct {
	mu      sync.Mutex
	balance int
	history []int
	server  *server
}

type store interface {
	swap(key, value string) string
}

type memoryStore struct {
	mu     sync.Mutex
	values map[string]string
}

func (m *memoryStore) swap(key, value string) (old string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	old, m.values[key] = m.values[key], value
	return old
}

type server struct {
	mu       sync.RWMutex
	accounts map[int]*account
	a, b     int
	nextID   *big.Int
	store    store
	value    atomic.Value
	cache    sync.Map

	ready *sync.Cond
	items int

	log  *log.Logger
	pid  func() int
	done chan struct{}
}

var (
	visits atomic.Int64
	jobs   = make(chan chan int)
	halted = make(chan struct{})

	seed      *account
	unshared  account
	errStatic = errors.New("static")
	errMade   = fmt.Errorf("made by %d", os.Getpid())

	// The compiler lays out this root, with its slices.
	static = &struct {
		sync.Mutex
		counts []int
		errors []error
	}{counts: []int{1, 2}}
)

const accounts = 8

func main() {
	pid := os.Getpid()
	srv := &server{a: 100, nextID: new(big.Int), log: log.New(os.Stderr, "", 0), pid: func() int { return pid }, done: make(chan struct{})}
	srv.store, srv.ready = &memoryStore{values: map[string]string{}}, sync.NewCond(new(sync.Mutex))
	srv.accounts = map[int]*account{}
	for i := range accounts {
		srv.accounts[i] = &account{balance: 100, server: srv}
	}

	seed = srv.accounts[0]

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())
	for {
		conn, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go func() {
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				command, argument, _ := strings.Cut(lines.Text(), " ")
				fmt.Fprintln(conn, srv.serve(command, argument))
			}
		}()
	}
}

func (s *server) serve(command, argument string) any {
	n, _ := strconv.Atoi(argument)
	switch command {
	case "transfer":
		s.transfer(n%(accounts-1), accounts-1)
	case "audit":
		return s.audit()
	case "read":
		s.mu.RLock()
		defer s.mu.RUnlock()
		return fmt.Sprint(s.a, s.b, len(s.accounts))
	case "move", "halt", "panic", "exit":
		s.move(command, n)
	case "try":
		if !s.mu.TryLock() {
			return false
		}
		s.mu.Unlock()
		return true
	case "id":
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.nextID.Add(s.nextID, big.NewInt(1)).String()
	case "swap":
		return s.store.swap("key", argument)
	case "value":
		return s.value.Swap(argument)
	case "loadvalue":
		return s.value.Load()
	case "cache":
		first, _ := s.cache.LoadOrStore("key", argument)
		return first
	case "visit":
		visits.Add(1)
	case "visits":
		return visits.Load()
	case "put", "take":
		s.exchange(command)
	case "submit":
		result := make(chan int, 1)
		jobs <- result
		return <-result
	case "work":
		<-jobs <- n
	case "own":
		close(s.done)
		s.mu.RLock()
		defer s.mu.RUnlock()
		return s.pid() == os.Getpid() && s.accounts[0].server == s
	case "static":
		static.Lock()
		defer static.Unlock()
		static.counts[1]++
		static.errors = append(static.errors, errStatic, errMade, io.EOF)
		return fmt.Sprint(static.counts, static.errors[0] == errStatic, static.errors[1] == errMade, static.errors[2] == io.EOF)
	case "seed":
		seed.mu.Lock()
		defer seed.mu.Unlock()
	case "variable":
		s.cache.Store("variable", &unshared)
	case "second":
		s.cache.Store("second", &server{log: s.log})
	case "collect":
		runtime.GC()
	case "unlocked":
		s.a++
	case "readlocked":
		s.mu.RLock()
		delete(s.accounts, 0)
		s.mu.RUnlock()
	}
	return "ok"
}

// move is a critical section that the command may leave half done.
func (s *server) move(command string, amount int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.a -= amount
	s.accounts[-1] = new(account)
	switch command {
	case "halt":
		s.log.Println("halted")
		for {
			select {
			case <-halted:
			default:
				runtime.Gosched()
			}
		}
	case "panic":
		panic("half way")
	case "exit":
		s.log.Fatal("half way")
	}
	delete(s.accounts, -1)
	s.b += amount
}

func (s *server) transfer(from, to int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	x, y := s.accounts[from], s.accounts[to]

	x.mu.Lock()
	defer x.mu.Unlock()
	x.balance--
	x.history = append(x.history, to)

	y.mu.Lock()
	defer y.mu.Unlock()
	y.balance++
}

// audit returns the sum of all balances and the number of transfers.
func (s *server) audit() string {
	s.mu.Lock()
	defer s.mu.Unlock()

	var sum, transfers int
	for _, a := range s.accounts {
		sum, transfers = sum+a.balance, transfers+len(a.history)
	}
	return fmt.Sprint(sum, transfers)
}

func (s *server) exchange(command string) {
	s.ready.L.Lock()
	defer s.ready.L.Unlock()

	if command == "put" {
		s.items++
		s.ready.Signal()
		return
	}
	for s.items == 0 {
		s.log.Println("waiting")
		s.ready.Wait()
	}
	s.items--
}
