package main

import (
	"os"
	"syscall"
)

func mapped() {
	check(os.WriteFile("data", []byte("text\n"), 0o600))
	go func() {
		started <- true
		file := must(os.Open("data"))
		results <- string(must(syscall.Mmap(int(file.Fd()), 0, 5, syscall.PROT_READ, syscall.MAP_SHARED)))
	}()
}
