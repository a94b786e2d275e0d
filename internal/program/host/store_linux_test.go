//go:build amd64 || arm64

package host

import (
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
)

var storeMiB = flag.Int("store", 256, "MiB of records in BenchmarkStore")

// socketPair is the kind of link that a launcher makes.
func socketPair(t testing.TB) (*protocoltest.Peer, net.Conn) {
	pair, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}

	var conns [2]net.Conn
	for i, fd := range pair {
		file := os.NewFile(uintptr(fd), "link")
		if conns[i], err = net.FileConn(file); err != nil {
			t.Fatal(err)
		}
		_ = file.Close()
	}
	return protocoltest.New(t, conns[0]), conns[1]
}

// chill removes this process's open files in dir from the kernel's cache.
func chill(b *testing.B, dir string) {
	const dontNeed = 4

	links, _ := filepath.Glob("/proc/self/fd/*")
	for _, link := range links {
		if name, _ := os.Readlink(link); !strings.HasPrefix(name, dir) {
			continue
		}
		file, err := os.Open(link)
		if err != nil {
			b.Fatal(err)
		}
		_ = file.Sync()
		_, _, _ = syscall.Syscall6(syscall.SYS_FADVISE64, file.Fd(), 0, 0, dontNeed, 0, 0)
		_ = file.Close()
	}
}

func BenchmarkStore(b *testing.B) {
	for _, size := range []int{100, 200, 1000, 4000} {
		for _, scattered := range []bool{false, true} {
			b.Run(fmt.Sprintf("%dB/scattered=%t", size, scattered), func(b *testing.B) {
				dir := b.TempDir()
				b.Setenv("DISTGEAR_PAGE_DIR", dir)
				h, home, _ := startPair(b, socketPair)

				protocoltest.Load{Records: *storeMiB << 20 / size, Size: size, Scattered: scattered}.Measure(b, home.Peer, func() {
					b.ReportMetric(float64(h.file.Used()>>20), "file-MiB")
					chill(b, dir)
				})
			})
		}
	}
}
