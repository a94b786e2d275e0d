package main

import (
	"bufio"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"syscall"

	"corpus/internal/steps"
)

// scanned has a member read a file that home has opened, in small pieces.
func scanned() {
	f := must(os.Open("data"))
	inMember(func() {
		sum := crc32.NewIEEE()
		for lines := bufio.NewScanner(f); lines.Scan(); {
			sum.Write(lines.Bytes())
		}
		fmt.Println(sum.Sum32())
	})
	fmt.Println(must(f.Seek(0, io.SeekCurrent)))
}

// positions mixes reads in members with every other use of the position in one file.
func positions() {
	check(os.WriteFile("data", noise(4<<20), 0o600))
	random := rand.New(rand.NewPCG(1, 2))

	var f *os.File
	read := func() {
		for range 1 + random.IntN(5) {
			b := make([]byte, random.IntN(20_000))
			n, err := f.Read(b)
			fmt.Println(n, crc32.ChecksumIEEE(b[:n]), err)
		}
	}
	readInMember := func() {
		inMember(func() {
			b := make([]byte, 16<<10) // large enough to ask for the position at once
			n, err := f.Read(b)
			fmt.Println(n, crc32.ChecksumIEEE(b[:n]), err)
			read()
		})
	}
	uses := []func(){
		read,
		func() { fmt.Println(f.Seek(0, io.SeekCurrent)) },
		func() { fmt.Println(f.Seek(random.Int64N(4<<20), io.SeekStart)) },
		func() { fmt.Println(f.Seek(-10_000, io.SeekEnd)) },
		func() { fmt.Println(f.WriteString("written")) },
		func() { fmt.Println(io.CopyN(must(os.Create("copy")), f, 1000)) },
		func() { fmt.Println(io.CopyN(f, must(os.Open("data")), 1000)) },
		func() { check(os.WriteFile("data", noise(3<<20 + random.IntN(1<<20))[1:], 0)) },
	}

	f = must(os.OpenFile("data", os.O_RDWR, 0))
	for _, use := range uses {
		readInMember()
		use()
		readInMember()
		inMember(use)
	}
	readInMember()
	check(f.Close())
	readInMember()

	// Once the program has had the descriptor, it may use that at any time.
	for _, descriptorOf := range []func() (fd uintptr){
		func() uintptr { return f.Fd() },
		func() (fd uintptr) { must(f.SyscallConn()).Control(func(own uintptr) { fd = own }); return fd },
		func() (fd uintptr) {
			fd = uintptr(must(syscall.Open("data", syscall.O_RDONLY, 0)))
			f = os.NewFile(uintptr(must(syscall.Dup(int(fd)))), "data")
			return fd
		},
	} {
		f = must(os.Open("data"))
		readInMember()
		fd := int(descriptorOf())
		for range 2 {
			fmt.Println(syscall.Seek(fd, 100, io.SeekCurrent))
			readInMember()
		}
	}

	// A child process, and a socket that is sent the file, go on where a member has stopped.
	toChild := func() {
		child := exec.Command("head", "-c", "1000")
		child.Stdin = f
		fmt.Println(crc32.ChecksumIEEE(must(child.Output())))
	}
	toSocket := func() {
		listener := must(net.Listen("tcp", "127.0.0.1:0"))
		defer listener.Close()
		sender := must(net.Dial("tcp", listener.Addr().String()))
		must(io.CopyN(sender, f, 1000))
		check(sender.Close())
		fmt.Println(crc32.ChecksumIEEE(must(io.ReadAll(must(listener.Accept())))))
	}
	for _, use := range []func(){toChild, toSocket, func() { inMember(toSocket) }} {
		f = must(os.Open("data"))
		readInMember()
		use()
		readInMember()
	}

	// A reader that has met the end of a file finds what is appended later.
	log := must(os.OpenFile("log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600))
	f = must(os.Open("log"))
	follow := reader(func() {
		b := make([]byte, 16<<10)
		n, _ := io.ReadFull(f, b)
		fmt.Printf("%q\n", b[:n])
	})
	for range 3 {
		follow()
		must(log.WriteString("home"))
		follow()
		inMember(func() { must(log.WriteString("member")) })
		follow()
		check(exec.Command("sh", "-c", "printf child >>log").Run())
	}

	// The collector closes a file whose position is lent.
	f = must(os.Open("data"))
	readInMember()
	f = nil
	runtime.GC()

	// Each record goes to one reader, whichever processes compete.
	const record = 16 << 10
	f = must(os.Open("data"))
	var total struct {
		sync.Mutex
		bytes int
		sum   uint32
	}
	steps.Together(6, func(int) {
		b := make([]byte, record)
		for n, _ := f.Read(b); n > 0; n, _ = f.Read(b) {
			total.Lock()
			total.bytes, total.sum = total.bytes+n, total.sum+crc32.ChecksumIEEE(b[:n])
			total.Unlock()
		}
	})
	fmt.Println(total.bytes, total.sum)
}

// changesAtOffsets has one member read a file of home's, between changes that leave its size and time alone.
func changesAtOffsets() {
	f := must(os.Create("data"))
	must(f.Write(make([]byte, 200_000)))
	read := reader(func() {
		b := make([]byte, 4)
		n, err := f.ReadAt(b, 199_998)
		fmt.Printf("%q %v\n", b[:n], err)
	})

	other := must(os.OpenFile("data", os.O_RDWR, 0))
	mapped := must(syscall.Mmap(int(other.Fd()), 0, 200_000, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_SHARED))
	for _, change := range []func(){
		func() {},
		func() { must(f.WriteAt([]byte("a"), 199_998)) },
		func() { mapped[199_999] = 'b' },
		func() { inMember(func() { must(f.WriteAt([]byte("c"), 199_998)) }) },
		func() { must(other.WriteAt([]byte("de"), 200_000)) },
		func() { check(os.Truncate("data", 199_999)) },
		func() { check(f.Close()) },
	} {
		change()
		read()
	}
}
