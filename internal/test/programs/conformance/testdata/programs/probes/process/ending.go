package main

import (
	"fmt"
	"os"
	"sync"
	"syscall"
	"time"

	"corpus/internal/steps"
)

// ending runs four goroutines of one go statement, and ends as the second argument says.
func ending() {
	steps.Together(4, func(int) {})

	switch os.Args[2] {
	case "panic at home":
		panic("on purpose")
	case "panic in a member":
		steps.Away(func() { panic("on purpose") })
	case "exit at home":
		os.Exit(3)
	case "exit in a member":
		steps.Away(func() { os.Exit(3) })
	case "fatal error":
		new(sync.Mutex).Unlock()
	case "deadlock":
		select {}
	case "server":
		fmt.Println("ready")
		time.Sleep(time.Hour)
	case "server with a full pipe":
		var ends [2]int
		syscall.Pipe2(ends[:], syscall.O_NONBLOCK)
		for err := error(nil); err == nil; {
			_, err = syscall.Write(ends[1], make([]byte, 4096))
		}
		syscall.SetNonblock(ends[1], false)
		serveWithStderr(ends[1])
	case "server with a broken pipe":
		var ends [2]int
		syscall.Pipe(ends[:])
		syscall.Close(ends[0])
		serveWithStderr(ends[1])
	}
}

func serveWithStderr(fd int) {
	time.Sleep(200 * time.Millisecond) // so that there is a table to print

	// The runtime writes to a duplicate of standard error.
	var original, other syscall.Stat_t
	syscall.Fstat(2, &original)
	for each := 2; each < 256; each++ {
		if syscall.Fstat(each, &other) != nil || other.Dev != original.Dev || other.Ino != original.Ino {
			continue
		}
		if err := syscall.Dup3(fd, each, 0); err != nil {
			panic(err)
		}
	}
	fmt.Println("ready")
	time.Sleep(time.Hour)
}
