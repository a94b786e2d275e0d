package main

import (
	"os"
	"os/exec"
	"syscall"
)

func replace(isLast bool) {
	echo := must(exec.LookPath("echo"))
	go func() {
		started <- true
		if isLast || os.Getpid() != home {
			check(syscall.Exec(echo, []string{"echo", "text"}, nil))
		}
		results <- "text\n"
	}()
}
