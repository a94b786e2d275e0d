// A server that owes removals, timers and goroutines, and dies where a client tells it to.
package main

import (
	"bufio"
	"fmt"
	"log"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

type store struct {
	mu     sync.Mutex
	names  map[string]bool
	notes  []string
	timers map[string]*time.Timer
	rooms  map[string]*room
	queue  chan string

	seatsMu sync.Mutex
	seats   int
}

type room struct {
	visits int
	enter  chan chan int
	ticker *time.Ticker
	ticks  int
}

var (
	state = &store{names: map[string]bool{}, timers: map[string]*time.Timer{}, rooms: map[string]*room{}, queue: make(chan string, 1)}

	// These are each copy's own.
	workers     sync.WaitGroup
	hasComputed atomic.Bool
	fault       = os.Getenv("FAULT")
)

func main() {
	if os.Getenv("LOBBY") != "" {
		openRoom("lobby")
		chain()
	}

	go noteLeavers()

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
		go serve(conn)
	}
}

func serve(conn net.Conn) {
	defer conn.Close()
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		words := append(strings.Fields(lines.Text()), "", "")
		fmt.Fprintln(conn, handle(conn, words[0], words[1], words[2]))
	}
}

func handle(conn net.Conn, command, name, argument string) any {
	life, _ := time.ParseDuration(argument)
	switch command {
	case "stay":
		stay(conn, name)
	case "stayintwo":
		stayInTwo(conn)
	case "register":
		register(name, argument)
	case "computed":
		hasComputed.Store(true)
	case "greet":
		registerAndGreet(conn, name)
	case "gap":
		registerWithGap(conn, name)
	case "callee":
		registerForCallee(name)
	case "poisoned":
		stayPoisoned(conn, name)
	case "slow":
		stayForSlowLeave(conn, name)
	case "read":
		readUntilEnd(conn, name)
	case "report":
		readAndReport(conn, name)
	case "timer":
		issue(name, life)
	case "kept":
		issueKept(name, life)
	case "sleep":
		issueAsleep(name, life)
	case "many":
		for i := range number(name) {
			issueKept(strconv.Itoa(i), life)
		}
	case "hurry":
		for i := range number(name) {
			locked(func() any { return state.timers[strconv.Itoa(i)].Reset(life) })
		}
	case "counts":
		return locked(func() any { return fmt.Sprint(len(state.names), len(state.notes)) })
	case "stop":
		return locked(func() any { return state.timers[name].Stop() })
	case "reset":
		return locked(func() any { return state.timers[name].Reset(life) })
	case "visit":
		reply := make(chan int)
		openRoom(name).enter <- reply
		return <-reply
	case "ticks":
		return locked(func() any { return state.rooms[name].ticks })
	case "names":
		return locked(func() any { return slices.Sorted(maps.Keys(state.names)) })
	case "notes":
		return locked(func() any { return slices.Clone(state.notes) })
	case "seats":
		state.seatsMu.Lock()
		defer state.seatsMu.Unlock()
		return state.seats
	default:
		return handleCorner(conn, command, name, life)
	}
	return "ok"
}

func number(text string) int {
	n, _ := strconv.Atoi(text)
	return n
}

func locked(f func() any) any {
	state.mu.Lock()
	defer state.mu.Unlock()
	return f()
}

func take(name string) { locked(func() any { state.names[name] = true; return nil }) }
func free(name string) { locked(func() any { delete(state.names, name); return nil }) }
func note(text string) { locked(func() any { state.notes = append(state.notes, text); return nil }) }

// die computes for longer than a commit is usually put off, and then ends the copy.
func die() {
	for began := time.Now(); time.Since(began) < 8*time.Millisecond; {
	}
	syscall.Kill(os.Getpid(), syscall.SIGKILL)
	select {}
}

func awaitHangUp(conn net.Conn) error {
	fmt.Fprintln(conn, "ok")
	_, err := conn.Read(make([]byte, 1))
	return err
}

func stay(conn net.Conn, name string) {
	for i := range 3 {
		defer note(name + strconv.Itoa(i))
	}
	awaitHangUp(conn)
}

func stayInTwo(conn net.Conn) {
	state.seatsMu.Lock()
	state.seats++
	state.seatsMu.Unlock()
	workers.Add(1)
	defer leaveTwice()
	awaitHangUp(conn)
}

func leaveTwice() {
	defer workers.Done()
	note("left")
	if fault == "between" {
		die()
	}
	state.seatsMu.Lock()
	state.seats--
	state.seatsMu.Unlock()
}

func register(name, then string) {
	take(name)
	if then == "die" {
		die()
	}
	for then == "compute" && !hasComputed.Load() {
	}
	defer free(name)
}

func registerAndGreet(conn net.Conn, name string) {
	take(name)
	awaitHangUp(conn)
	defer free(name)
}

func registerWithGap(conn net.Conn, name string) {
	take(name)
	fmt.Fprintln(conn, "ok")
	defer free(name)
}

func registerForCallee(name string) {
	take(name)
	go stayRegistered(name)
}

func stayRegistered(name string) {
	die()
	defer free(name)
}

func stayPoisoned(conn net.Conn, name string) {
	take(name)
	defer poison(name)
	awaitHangUp(conn)
}

func poison(name string) {
	free(name)
	switch {
	case !strings.HasPrefix(name, "bad"):
	case fault == "panic":
		panic("poison")
	case fault == "exit":
		os.Exit(1)
	case fault == "kill":
		die()
	}
}

func stayForSlowLeave(conn net.Conn, name string) {
	defer leaveSlowly(name)
	awaitHangUp(conn)
}

func leaveSlowly(name string) {
	note(name)
	select {}
}

func readUntilEnd(conn net.Conn, name string) {
	take(name)
	awaitHangUp(conn)
	free(name)
}

func readAndReport(conn net.Conn, name string) {
	err := awaitHangUp(conn)
	note(fmt.Sprint(name, ":", err != nil))
}

func expire(name string) {
	free(name)
	note(name)
}

func issue(name string, life time.Duration) {
	take(name)
	time.AfterFunc(life, func() { expire(name) })
}

func issueKept(name string, life time.Duration) {
	state.mu.Lock()
	defer state.mu.Unlock()
	state.names[name] = true
	state.timers[name] = time.AfterFunc(life, func() { expire(name) })
}

func issueAsleep(name string, life time.Duration) {
	take(name)
	go func() {
		// An heir that began this sleep anew would take an hour.
		if fault == "" {
			time.Sleep(life)
		} else {
			time.Sleep(time.Hour)
		}
		expire(name)
	}()
}

// chain is begun by every copy, so no heir may go on with it.
func chain() { time.AfterFunc(time.Millisecond, func() { chain() }) }

func openRoom(name string) *room {
	state.mu.Lock()
	defer state.mu.Unlock()
	if state.rooms[name] == nil {
		r := &room{enter: make(chan chan int), ticker: time.NewTicker(20 * time.Millisecond)}
		state.rooms[name] = r
		go r.run()
	}
	return state.rooms[name]
}

func (r *room) run() {
	for {
		select {
		case reply := <-r.enter:
			r.visits++
			reply <- r.visits
		case <-r.ticker.C:
			locked(func() any { r.ticks++; return nil })
		}
	}
}
