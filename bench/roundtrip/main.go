// Command roundtrip times round trips of eight bytes to a second process over a Unix stream socket,
// the kind that links a woven process to its hub. It prints the time as JSON.
package main

import (
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"time"
)

func main() {
	count := flag.Uint64("count", 1, "number of round trips")
	socket := flag.String("echo", "", "be the second process, and answer on this socket")
	flag.Parse()

	var err error
	if *socket != "" {
		err = echo(*socket)
	} else {
		err = measure(*count)
	}
	if err != nil {
		log.Fatal(err)
	}
}

// echo does not use io.Copy, which may splice the bytes without reading them.
func echo(socket string) error {
	conn, err := net.Dial("unix", socket)
	for message := make([]byte, 8); err == nil; {
		if _, err = io.ReadFull(conn, message); err == nil {
			_, err = conn.Write(message)
		}
	}

	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func measure(count uint64) error {
	dir, err := os.MkdirTemp("", "roundtrip-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	listener, err := net.Listen("unix", filepath.Join(dir, "socket"))
	if err != nil {
		return err
	}
	defer listener.Close()

	peer := exec.Command(os.Args[0], "-echo", listener.Addr().String())
	peer.Stderr = os.Stderr
	if err := peer.Start(); err != nil {
		return err
	}
	conn, err := listener.Accept()
	if err != nil {
		return err
	}
	defer peer.Wait()
	defer conn.Close()

	question, answer := make([]byte, 8), make([]byte, 8)
	start := time.Now()
	for i := range count {
		binary.LittleEndian.PutUint64(question, i)
		if _, err := conn.Write(question); err != nil {
			return err
		}
		if _, err := io.ReadFull(conn, answer); err != nil {
			return err
		}
		if got := binary.LittleEndian.Uint64(answer); got != i {
			return fmt.Errorf("the answer to %d is %d", i, got)
		}
	}

	fmt.Printf("{\"seconds\": %g}\n", time.Since(start).Seconds())
	return nil
}
