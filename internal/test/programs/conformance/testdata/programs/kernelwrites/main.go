// The kernel writes shared memory: read, pread and stat, on files that each goroutine opens itself.
package main

import (
	"bytes"
	"hash/crc32"
	"io"
	"os"
	"syscall"

	"corpus/internal/steps"
)

func main() {
	os.WriteFile("data", bytes.Repeat([]byte("0123456"), 3000), 0o600)
	buffer := make([]byte, 10000)
	var status syscall.Stat_t
	withFile := func(use func(*os.File)) func() {
		return func() {
			f, err := os.Open("data")
			if err != nil {
				panic(err)
			}
			defer f.Close()
			use(f)
		}
	}
	steps.Watch(func() any { return []any{crc32.ChecksumIEEE(buffer), status.Size} },
		withFile(func(f *os.File) { io.ReadFull(f, buffer) }),
		withFile(func(f *os.File) { f.ReadAt(buffer, 3) }),
		withFile(func(f *os.File) { syscall.Read(int(f.Fd()), buffer[1:]) }),
		func() { syscall.Stat("data", &status) },
	)
}
