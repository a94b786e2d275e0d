// Each command of this server does something that the death of its copy would leave half done. Its argument, if any, is an
// address to which start-up subscribes.
package main

import (
	"bufio"
	"context"
	"database/sql"
	"database/sql/driver"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

var books struct {
	sync.Mutex
	debit, credit int
	busy          map[string]bool
	batches       []*struct{ sync.WaitGroup }
}

var (
	jobs = make(chan string, 8)
	done = make(chan bool, 8)

	private sync.Mutex
)

func work() {
	for job := range jobs {
		if job == "slow" {
			time.Sleep(10 * time.Millisecond)
		}
		if job != "empty" {
			books.Lock()
			books.credit++
			books.Unlock()
		}
		done <- true
	}
}

// transfer waits between its changes for a lock whose holder is blocked.
func transfer() {
	held := make(chan bool)
	go func() {
		private.Lock()
		defer private.Unlock()
		held <- true
		time.Sleep(time.Hour)
	}()
	<-held

	books.debit++
	log.Print("debited") // the logger's lock lets other goroutines see the debit
	private.Lock()
	books.credit++
	private.Unlock()
}

func mark(name string, isBusy bool) {
	books.Lock()
	defer books.Unlock()
	if isBusy {
		books.busy[name] = true
	} else {
		delete(books.busy, name)
	}
}

func answer(command string) {
	switch command {
	case "quick", "empty", "slow":
		jobs <- command
		<-done
	case "transfer":
		transfer()
	case "mark":
		mark("a", true)
	case "unmark":
		mark("a", false)
	case "swap":
		mark("b", true)
		mark("c", false)
	case "compute":
		mark("d", true)
		mark("d", false)
	case "skip":
		mark("e", true)
		if request("/nothing") == nil {
			mark("e", false)
		}
	case "background", "awaited":
		request("/" + command)
	case "add":
		books.batches = append(books.batches, new(struct{ sync.WaitGroup }))
		books.batches[0].Add(1)
	case "wait":
		books.batches[0].Wait()
	case "linger":
		lingerUntilShutdown()
	case "exit":
		os.Exit(0)
	}
}

func subscribe(address string) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		log.Fatal(err)
	}
	go func() { io.Copy(io.Discard, bufio.NewReader(conn)) }()

	if _, err := sql.OpenDB(database{}).Begin(); err != nil {
		log.Fatal(err)
	}
}

func main() {
	books.busy = map[string]bool{}
	go work()
	if len(os.Args) > 1 {
		subscribe(os.Args[1])
	}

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
			var last string
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				last = lines.Text()
				answer(last)
				fmt.Fprintln(conn, "ok")
			}
			relayHangUp(last)
		}()
	}
}

// relayHangUp passes the end of a connection on by a closed channel, a value and a go statement. The entry is removed only if
// the client's last command has added it.
func relayHangUp(last string) {
	hungUp := make(chan struct{})
	watched <- watch{hungUp, last}
	close(hungUp)
}

type watch struct {
	hungUp chan struct{}
	last   string
}

var watched = startWatching()

func startWatching() chan watch {
	watched, departures := make(chan watch), make(chan string, 1)
	go func() {
		for w := range watched {
			<-w.hungUp
			departures <- w.last
		}
	}()
	go func() {
		for last := range departures {
			go func() {
				if last == "mark" {
					mark("a", false)
				}
				if last == "add" {
					dropBatch()
				}
				fmt.Println("departed")
			}()
		}
	}()
	return watched
}

func dropBatch() {
	books.Lock()
	defer books.Unlock()
	books.batches = books.batches[1:]
}

// lingerUntilShutdown lets the shutdown code change the state while another goroutine is in the middle of a turn.
func lingerUntilShutdown() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)

	var stops, hasDebited atomic.Bool
	go func() {
		for !stops.Load() {
			time.Sleep(time.Millisecond)
		}
		books.debit++
		for hasDebited.Store(true); ; {
			runtime.Gosched()
		}
	}()
	go func() {
		<-signals
		for stops.Store(true); !hasDebited.Load(); {
			runtime.Gosched()
		}
		mark("closed", true)
		os.Exit(0)
	}()
}

// request calls an HTTP handler of this copy. The work of /background comes after the response.
func request(path string) error {
	answered, done := make(chan struct{}), make(chan struct{})
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		switch path {
		case "/background":
			go storeResult(answered, done)
		case "/awaited":
			go storeResult(nil, done)
			<-done
		default:
			close(done)
		}
	}))
	defer server.Close()

	_, err := http.Get(server.URL + path)
	close(answered)
	<-done
	return err
}

func storeResult(after, done chan struct{}) {
	time.Sleep(time.Millisecond)
	if after != nil {
		<-after
	}
	books.Lock()
	books.credit++
	books.Unlock()
	close(done)
}

// A database can only begin transactions.
type database struct {
	driver.Conn
	driver.Tx
}

func (d database) Connect(context.Context) (driver.Conn, error) { return d, nil }
func (d database) Driver() driver.Driver                        { return nil }
func (d database) Begin() (driver.Tx, error)                    { return d, nil }
