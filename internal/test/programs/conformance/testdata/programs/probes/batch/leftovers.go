package main

// This file has the scenes about descriptors that outlast their member, their goroutine or their file.

import (
	"fmt"
	"os"
	"syscall"
)

// closeAfterLoss has main close a file before home knows that the member with its duplicate is gone.
func closeAfterLoss() {
	f := must(os.Create("result"))

	// A goroutine that holds a raw descriptor writes through a duplicate.
	raw := must(syscall.Open("data", syscall.O_RDONLY, 0))
	must(f.WriteString("text"))
	check(syscall.Close(raw))

	synchronise()
	pid := os.Getpid()
	inMain(func() {
		check(syscall.Kill(pid, syscall.SIGKILL))
		fmt.Println(f.Close())
	})
}

// openNamedPipe loses its member just as a writer has met the opening.
func openNamedPipe() {
	inMain(func() { check(syscall.Mkfifo("pipe", 0o600)) })
	pid := os.Getpid()
	errands <- func() {
		defer must(os.OpenFile("pipe", os.O_WRONLY, 0)).Close()
		check(syscall.Kill(pid, syscall.SIGKILL))
	}
	printRest(must(os.Open("pipe")))
	<-done
}

// readLockedFile prints whether main still has its lock after the reader's members have left or died.
func readLockedFile(leaveMembers func()) {
	inMain(func() {
		table = must(os.OpenFile("data", os.O_RDWR, 0))
		check(syscall.FcntlFlock(table.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK}))
	})
	defer openHalfRead().Close()
	leaveMembers()

	inMain(func() {
		const getOwnLock = 36 // F_OFD_GETLK, which also finds the locks of this process
		found := syscall.Flock_t{Type: syscall.F_WRLCK}
		check(syscall.FcntlFlock(table.Fd(), getOwnLock, &found))
		fmt.Println(found.Type == syscall.F_WRLCK)
	})
}

// drain asks each member in which the goroutine finds itself to leave, and returns at home.
func drain() {
	for asked := 0; ; synchronise() {
		switch pid := os.Getpid(); pid {
		case home:
			return
		case asked:
		default:
			asked = pid
			check(syscall.Kill(pid, syscall.SIGTERM))
		}
	}
}

// readWhileClosing reads a file of main's until that fails. Meanwhile main replaces it by another, which is likely
// to get the same descriptor and inode.
func readWhileClosing() {
	create := func(text string) *os.File {
		check(os.Remove("data"))
		f := must(os.Create("data"))
		must(f.WriteString(text))
		return f
	}

	for range 50 {
		inMain(func() { records = create("old") })
		text := make([]byte, 3)
		_, err := records.ReadAt(text, 0)
		errands <- func() {
			check(records.Close())
			table = create("new")
		}
		for ; err == nil; _, err = records.ReadAt(text, 0) {
			if string(text) != "old" {
				panic("it has read another file")
			}
		}
		<-done
		check(table.Close())
	}
}
