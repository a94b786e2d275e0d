// Numbers passes the number of a descriptor from main to a worker. Its arguments are a scene and a folder.
package main

import (
	"fmt"
	"os"
	"syscall"
	"unsafe"
)

var home = os.Getpid()

func main() {
	scene, path := os.Args[1], os.Args[2]+"/input"
	must(0, os.WriteFile(path, []byte("text"), 0o600))

	switch scene {
	case "late":
		growLate(path)
		return
	case "between members":
		var got [2]int
		for i := range got {
			turn := make(chan int)
			go opener(path, turn)
			got[i] = <-turn
		}
		fmt.Printf("differ: %t, open at home: %t\n", got[0] != got[1], syscall.Fstat(got[0], new(syscall.Stat_t)) == nil)
		return
	case "high":
		openMany(path)
	}

	fd := must(syscall.Open(path, syscall.O_RDONLY, 0))
	if scene == "socket" {
		pair := must(syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_DGRAM, 0))
		must(syscall.Write(pair[0], []byte("text")))
		fd = pair[1]
	}

	result := make(chan string)
	go worker(scene, path, fd, result)
	fmt.Println(<-result)
}

func openMany(path string) {
	for range 600 {
		must(syscall.Open(path, syscall.O_RDONLY, 0))
	}
}

// growLate lets home open many files when a member has opened one.
func growLate(path string) {
	turn := make(chan int)
	go opener(path, turn)
	<-turn
	openMany(path)
	turn <- 0
	<-turn
}

func opener(path string, turn chan int) {
	turn <- must(syscall.Open(path, syscall.O_RDONLY, 0))
	turn <- <-turn
}

func worker(scene, path string, fd int, result chan string) {
	text := make([]byte, 4)
	switch scene {
	case "beside own files", "high":
		for range fd {
			must(syscall.Open("/proc/version", syscall.O_RDONLY, 0))
		}
		syscall.Read(fd, text)
	case "raw":
		syscall.Syscall(syscall.SYS_READ, uintptr(fd), uintptr(unsafe.Pointer(&text[0])), 4)
	case "wrapped":
		os.NewFile(uintptr(fd), path).Read(text)
	case "socket":
		syscall.Recvfrom(fd, text, 0)
	case "own":
		for number := 3; number < 20; number++ {
			syscall.CloseOnExec(number)
		}
		syscall.Read(must(syscall.Open(path, syscall.O_RDONLY, 0)), text)
	case "chosen":
		const chosen = 40
		var pipe [2]int
		must(0, syscall.Pipe(pipe[:]))
		must(0, syscall.Dup3(pipe[0], chosen, 0))
		syscall.Write(pipe[1], []byte("text"))
		syscall.Read(chosen, text)
	}
	result <- fmt.Sprintf("%q, at home: %t", text, os.Getpid() == home)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
