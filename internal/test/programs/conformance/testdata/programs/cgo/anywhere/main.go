// Goroutines use the C of package codec in the way that the argument names, and say where they have done so.
package main

// static int seven(void) { return 7; }
import "C"

import (
	"fmt"
	"os"
	"sync"
	"syscall"

	"corpus/cgo/anywhere/codec"
)

var home = os.Getpid()

// travel runs f on a new goroutine, which starts in a member unless something keeps it.
func travel(f func() int) {
	done := make(chan bool)
	go func() {
		result := f()
		fmt.Println(result, map[bool]string{true: "at home", false: "in a member"}[os.Getpid() == home])
		close(done)
	}()
	<-done
}

// dieOnce kills the first member that calls it.
func dieOnce() {
	if pid := os.Getpid(); pid != home && os.Mkdir("once", 0o700) == nil && os.Getpid() == pid {
		syscall.Kill(pid, syscall.SIGKILL)
	}
}

func useOwnC(done chan bool) {
	fmt.Println(C.seven(), os.Getpid() == home)
	close(done)
}

type reader interface{ Read() int }

func main() {
	switch os.Args[1] {
	case "kernel":
		large, filled := make([]byte, 8<<20), make([]byte, 1000)
		large[len(large)-1] = 1
		travel(func() int {
			codec.Fill(filled)
			return codec.Length("abc") + codec.Sum(large) + codec.CallBack(2)
		})
		fmt.Println(filled[999])
	case "survives":
		travel(func() int {
			n := codec.Length("abc")
			fmt.Println("once")
			dieOnce()
			return n + codec.Length("defg")
		})
	case "unlisted":
		done := make(chan bool)
		go useOwnC(done)
		<-done

	case "file":
		os.WriteFile("number", []byte("7"), 0o600)
		travel(codec.ReadNumber)
	case "stream":
		travel(func() int { fmt.Println(os.Getpid() == home); return codec.Print(7) })
	case "file after a write":
		filled := make([]byte, 1000)
		travel(func() int { codec.Fill(filled); return codec.ReadNumber() })
	case "file on a thread":
		travel(codec.ReadOnThread)

	case "variable":
		codec.AssignFactor(7)
		travel(func() int { return codec.Scale(1) })
	case "later variable":
		turn := make(chan bool)
		go func() {
			<-turn
			codec.AssignFactor(7)
			turn <- true
		}()
		travel(func() int {
			fmt.Println(codec.Scale(1))
			turn <- true
			<-turn
			return codec.Scale(1)
		})
	case "setup":
		codec.SetFactor(1)
		travel(func() int { return codec.Scale(7) })
	case "in a member":
		travel(func() int { codec.SetFactor(7); return codec.Scale(1) })
	case "once":
		var once sync.Once
		travel(func() int {
			once.Do(func() { codec.SetFactor(1) })
			return codec.Scale(7)
		})

	case "opaque", "pointer":
		// The value comes later than the search for anchors.
		values := make(chan reader)
		value := map[string]func() reader{
			"opaque":  func() reader { return codec.Open(7) },
			"pointer": func() reader { return codec.NewText("seventh") },
		}[os.Args[1]]()
		done := make(chan bool)
		go func() {
			defer close(done)
			fmt.Println(os.Getpid() == home)
			v := <-values
			fmt.Println("received")
			fmt.Println(v.Read(), os.Getpid() == home)
		}()
		values <- value
		<-done
	case "captured":
		c := codec.Open(7)
		travel(func() int { return c.Read() })
	case "returned":
		var c codec.Context
		travel(func() int { c = codec.Open(7); return c.Read() })
		fmt.Println(c.Read())

	case "holds opaque":
		travel(func() int { c := codec.Open(7); dieOnce(); return c.Read() })
	case "holds pointer":
		travel(func() int { t := codec.NewText("seventh"); dieOnce(); return t.Read() })
	case "in callback":
		codec.OnReport = dieOnce
		travel(func() int { return codec.CallBack(6) })
	}
}
