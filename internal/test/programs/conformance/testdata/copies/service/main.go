// This server listens before it makes its root. Its arguments are the network, and when it makes the root:
// "never", or "late", which is when SIGUSR1 comes. It prints the signals that it gets.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
)

func main() {
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGWINCH)

	var counter atomic.Pointer[atomic.Int64]
	counter.Store(new(atomic.Int64))
	answer := func(request string) string {
		if request == "variables" {
			return os.ExpandEnv("$LISTEN_PID $WATCHDOG_PID $SYSTEMD_EXEC_PID $OTHER_PID")
		}
		return fmt.Sprint(counter.Load().Add(1))
	}
	if os.Args[1] == "udp" {
		go serveDatagrams(answer)
	} else {
		go serveLines(answer)
	}

	for received := range signals {
		if received == syscall.SIGUSR1 && os.Args[2] == "late" {
			visits := new(atomic.Int64)
			counter.Store(visits)
		}
		fmt.Println(int(received.(syscall.Signal)))
	}
}

func serveLines(answer func(string) string) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())

	conn, err := listener.Accept()
	if err != nil {
		log.Fatal(err)
	}
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		fmt.Fprintln(conn, answer(lines.Text()))
	}
}

func serveDatagrams(answer func(string) string) {
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(socket.LocalAddr())

	for buffer := make([]byte, 64); ; {
		n, client, err := socket.ReadFrom(buffer)
		if err != nil {
			log.Fatal(err)
		}
		socket.WriteTo([]byte(answer(string(buffer[:n]))+"\n"), client)
	}
}
