// Standby is a server with one active copy. It prints the addresses of its two listeners, each on a line.
package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"runtime"
	"sync"
	"syscall"
	"time"
)

var count struct {
	sync.Mutex
	n int
}

// The environment chooses what these roots hold, and the build does not show that.
var (
	queue = make(chan int, 1+len(os.Getenv("DEEPER")))
	store = newStore()
)

type (
	mapStore  struct{ items map[string]int }
	listStore struct{ items []string }
)

func newStore() any {
	if os.Getenv("LIST") != "" {
		return new(listStore)
	}
	return new(mapStore)
}

func main() {
	runtime.KeepAlive([]any{queue, store})

	// A program may look for a free port, and bind it again at once.
	address := os.Getenv("ADDRESS")
	if address == "" {
		probe := listen("127.0.0.1:0")
		address = probe.Addr().String()
		probe.Close()
	}
	if udp := os.Getenv("UDP"); udp != "" {
		net.ListenPacket("udp", udp)
	}
	if os.Getenv("INHERITED_UDP") != "" {
		fd, _ := syscall.Socket(syscall.AF_INET, syscall.SOCK_DGRAM, 0)
		syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}})
		net.FilePacketConn(os.NewFile(uintptr(fd), "socket"))
	}
	public := listen(address)
	fmt.Println(public.Addr())

	go func() {
		admin := listen("127.0.0.1:0")
		fmt.Println(admin.Addr())
		serve(admin, "admin")
	}()
	go flushOften()
	go shutDown()
	serve(public, "public")
}

func listen(address string) net.Listener {
	l, err := net.Listen("tcp", address)
	if err != nil {
		panic(err)
	}
	return l
}

// flushOften stands for a ticker that writes the state to a file. It does not wait for the lock, so only the freeze
// keeps it from writing the start-up state. The freeze has to find a moment between its collections.
func flushOften() {
	for range time.Tick(time.Millisecond) {
		if os.Getenv("DIES") != "" && count.n > 0 {
			os.Exit(1) // of what it has found in the state
		}
		if len(os.Args) > 1 {
			at := time.Now().UnixNano()
			fmt.Fprintln(os.Stderr, "flush", count.n, at)
			runtime.GC()
		}
	}
}

func shutDown() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	<-signals
	fmt.Println("shutdown")
	os.Exit(0)
}

func serve(l net.Listener, name string) {
	for {
		conn, err := l.Accept()
		if err != nil {
			panic(err)
		}
		go answer(conn.(*net.TCPConn), name)
	}
}

func answer(conn *net.TCPConn, listener string) {
	defer conn.Close()
	for lines := bufio.NewReader(conn); ; {
		switch line, _ := lines.ReadString('\n'); line {
		case "add\n":
			count.Lock()
			count.n++
			n := count.n
			count.Unlock()
			fmt.Fprintln(conn, n)
		case "who\n":
			fmt.Fprintln(conn, listener, conn.RemoteAddr(), conn.LocalAddr(), conn.SetNoDelay(true))
		case "pid\n":
			fmt.Fprintln(conn, os.Getpid())
		case "rest\n":
			n, err := io.Copy(io.Discard, lines)
			fmt.Fprintln(conn, n, err)
		case "GET /hang?key=secret HTTP/1.1\r\n":
			select {}
		default:
			return
		}
	}
}
