// This server continues its start-up after it has begun to accept. Its argument says how.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

type store struct {
	sync.Mutex
	stock  map[string]int
	sweeps int
	orders chan int
}

var (
	shop   = store{orders: make(chan int)}
	basket *[]string // nil until a request makes it
)

func (s *store) load() {
	s.set("coffee", 5)
	s.set("tea", 10)
}

func (s *store) set(item string, count int) {
	s.Lock()
	defer s.Unlock()
	if s.stock == nil {
		s.stock = map[string]int{}
	}
	s.stock[item] = count
}

func (s *store) loadUnlocked() { s.stock = map[string]int{"tea": 10} }

func (s *store) sweep() {
	s.Lock()
	defer s.Unlock()
	s.sweeps++
}

func makeBasket() {
	shop.Lock()
	defer shop.Unlock()
	basket = new([]string)
}

func compute() {
	for began := time.Now(); time.Since(began) < 200*time.Millisecond; {
	}
}

func main() {
	proceed := make(chan os.Signal, 1)
	signal.Notify(proceed, syscall.SIGUSR1)

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())
	if os.Args[1] == "waits before it accepts" {
		<-proceed
	}
	go serve(listener)

	switch os.Args[1] {
	case "computes":
		compute()
		shop.load()
	case "sleeps":
		time.Sleep(200 * time.Millisecond)
		shop.load()
	case "waits for a timer":
		<-time.After(200 * time.Millisecond)
		shop.load()
	case "loads in a goroutine":
		go func() {
			compute()
			shop.load()
		}()
	case "waits for a goroutine":
		var loading sync.WaitGroup
		loading.Go(compute)
		loading.Wait()
		shop.load()
	case "makes a root":
		time.Sleep(200 * time.Millisecond)
		makeBasket()
		shop.load()

	case "waits for a signal":
		<-proceed
		shop.load()
	case "waits before it accepts":
		time.Sleep(100 * time.Millisecond)
		fmt.Println("accepts")
		<-proceed
		shop.load()
	case "calls itself":
		conn, _ := net.Dial("tcp", listener.Addr().String())
		fmt.Fprintln(conn, "ping")
		bufio.NewReader(conn).ReadString('\n')
		shop.load()
	case "sleeps in a goroutine":
		go func() {
			time.Sleep(2 * time.Second)
			shop.load()
		}()
	case "takes no lock":
		go func() {
			time.Sleep(2 * time.Second)
			shop.loadUnlocked()
		}()
	case "calls no function":
		<-proceed
		shop.Lock()
		shop.sweeps = 7
		shop.Unlock()
	case "makes a root late":
		<-proceed
		makeBasket()

	case "sweeps":
		sweepInLoops()
	case "takes orders":
		for range shop.orders {
			shop.sweep()
		}
	}
	select {}
}

// sweepInLoops changes the state without any client, in the usual forms of periodic work.
func sweepInLoops() {
	const period = 20 * time.Millisecond
	go func() {
		for {
			time.Sleep(period)
			shop.sweep()
		}
	}()
	go func() {
		for {
			shop.sweep()
			<-time.After(period)
		}
	}()

	work := make(chan int)
	go func() {
		for range time.Tick(period) {
			shop.sweep()
			work <- 1
		}
	}()
	for range work {
		shop.sweep()
	}
}

func serve(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go func() {
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				fmt.Fprintln(conn, answer(lines.Text()))
			}
		}()
	}
}

func answer(command string) any {
	if command == "order" {
		shop.orders <- 1
	}

	shop.Lock()
	defer shop.Unlock()

	switch command {
	case "sell":
		shop.stock["tea"]--
		return shop.stock["tea"]
	case "sweeps":
		return shop.sweeps
	case "pack":
		if basket == nil {
			basket = new([]string)
		}
		*basket = append(*basket, "tea")
		return len(*basket)
	}
	return "ok"
}
