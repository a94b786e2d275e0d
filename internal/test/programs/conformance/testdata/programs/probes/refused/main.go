// The program does, in the way that the argument names, something that is refused or fatal.
package main

import (
	"crypto/x509"
	"fmt"
	"os"
	"reflect"
	"sync"
	"time"
	"weak"

	"corpus/internal/steps"
)

// inMember sends a value to a goroutine that is in a member already. Taking the value is an effect,
// so that goroutine cannot start again at home.
func inMember[T any](value func() T, use func(T)) {
	home := os.Getpid()
	inProcess(func(pid int) bool { return pid != home }, value, use)
}

func inProcess[T any](wanted func(pid int) bool, value func() T, use func(T)) {
	values, done := make(chan T), make(chan bool)
	for away := false; !away; away = <-done {
		go func() {
			if done <- wanted(os.Getpid()); wanted(os.Getpid()) {
				use(<-values)
				done <- true
			}
		}()
	}
	values <- value()
	<-done
}

var target = new([4]int)

func madeType() reflect.Type {
	return reflect.StructOf([]reflect.StructField{{Name: "MadeAtRunTime", Type: reflect.TypeFor[int]()}})
}

var ways = map[string]func(){
	"ticker": func() {
		// A member can receive from a ticker of home, but not from one of another member.
		var ticks <-chan time.Time
		home, maker := os.Getpid(), 0
		steps.Away(func() { ticks, maker = time.Tick(time.Millisecond), os.Getpid() })
		inProcess(func(pid int) bool { return pid != home && pid != maker }, func() <-chan time.Time { return ticks }, func(c <-chan time.Time) { <-c })
	},
	"weak": func() {
		inMember(func() weak.Pointer[[4]int] { return weak.Make(target) }, func(p weak.Pointer[[4]int]) { p.Value()[0]++ })
	},
	"channel": func() {
		inMember(func() reflect.Value { return reflect.MakeChan(reflect.ChanOf(reflect.BothDir, madeType()), 1) },
			func(c reflect.Value) { c.Close() })
	},
	"roots": func() {
		steps.Away(func() {})
		x509.SetFallbackRoots(x509.NewCertPool())
	},
	"early roots": func() {
		x509.SetFallbackRoots(x509.NewCertPool())
		home := os.Getpid()
		steps.Together(4, func(int) { fmt.Println(os.Getpid() == home) })
	},
	"close": func() {
		c := make(chan int)
		close(c)
		steps.Away(func() { close(c) })
	},
	"RUnlock": func() {
		var rw sync.RWMutex
		steps.Away(rw.RUnlock)
		rw.Lock()
	},
	"Unlock": func() { steps.Away(new(sync.RWMutex).Unlock) },
}

func main() {
	ways[os.Args[1]]()
	fmt.Println("the end")
}
