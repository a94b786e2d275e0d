package main

import (
	"os"
	"syscall"
)

func scratch() {
	go func() {
		started <- true
		check(os.MkdirAll("scratch", 0o700))
		check(os.WriteFile("scratch/data", []byte("text\n"), 0o600))
		file := must(os.Open("scratch/data"))
		results <- string(must(syscall.Mmap(int(file.Fd()), 0, 5, syscall.PROT_READ, syscall.MAP_SHARED)))
	}()
}
