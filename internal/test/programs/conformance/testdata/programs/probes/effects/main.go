// A member dies after it has done, in the indirect way that the argument names, something that can
// be neither repeated nor forgotten.
package main

import (
	"fmt"
	"iter"
	"os"
	"strconv"
	"syscall"
	"time"
)

// iterator changes the file system on the goroutine of iter.Pull, and has no other effect.
func iterator() {
	repeated := make(chan error)
	go func() {
		next, _ := iter.Pull(func(yield func(error) bool) { yield(os.Symlink(strconv.Itoa(os.Getpid()), "member")) })
		if err, _ := next(); err != nil {
			repeated <- err
		}
		time.Sleep(time.Hour)
	}()

	pid := 0
	for pid == 0 {
		time.Sleep(time.Millisecond)
		target, _ := os.Readlink("member")
		pid, _ = strconv.Atoi(target)
	}
	syscall.Kill(pid, syscall.SIGKILL)
	fmt.Println("repeated:", <-repeated)
}

// timer leaves nothing in the member but a timer that another timer has set.
func timer() {
	member, fired := make(chan int, 1), make(chan struct{})
	go func() {
		time.AfterFunc(time.Millisecond, func() {
			time.AfterFunc(time.Hour, func() { close(fired) })
			member <- os.Getpid()
		})
	}()

	pid := <-member
	time.Sleep(100 * time.Millisecond) // the first timer's function returns
	syscall.Kill(pid, syscall.SIGKILL)
	<-fired
}

func main() {
	map[string]func(){"iterator": iterator, "timer": timer}[os.Args[1]]()
}
