package main

import (
	"os"
	"syscall"
)

func repeated() {
	go func() {
		started <- true
		syscall.Syscall(syscall.SYS_SCHED_YIELD, 0, 0, 0)
		if os.Getpid() != home {
			check(syscall.Kill(os.Getpid(), syscall.SIGKILL))
		}
		results <- "text\n"
	}()
}
