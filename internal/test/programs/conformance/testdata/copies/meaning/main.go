// This server keeps what could mean something else in another copy or after a restart: times in zones, settings,
// keys and durations. Its argument is the version of its settings.
package main

import (
	"bufio"
	"crypto/ecdh"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"log"
	"net"
	"os"
	"runtime"
	"strings"
	"sync"
	"time"
)

var began = time.Now()

type server struct {
	mu       sync.Mutex
	calendar calendar
	settings settings
	varying  varying
	reloaded *reloadable
	stock    map[string]int
	touched  time.Duration

	exchange    *ecdh.PrivateKey
	certificate tls.Certificate
}

func main() {
	srv := &server{stock: map[string]int{"tea": 9}}
	srv.calendar.open()
	srv.settings.load(os.Args[1])
	srv.varying.draw()
	srv.reloaded = newReloadable(os.Args[1])
	srv.exchange = must(ecdh.P256().GenerateKey(rand.Reader))
	srv.certificate = selfSigned(must(ecdsaKey()))

	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	fmt.Println(listener.Addr())
	conn := must(listener.Accept())
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		command, argument, _ := strings.Cut(lines.Text(), " ")
		fmt.Fprintln(conn, srv.serve(command, argument))
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func (s *server) serve(command, argument string) any {
	s.mu.Lock()
	defer s.mu.Unlock()

	switch command {
	case "sell":
		s.stock["tea"]--
		return s.stock["tea"]
	case "banner":
		return s.settings.banner
	case "reload":
		s.reloaded = newReloadable(argument)
	case "reloaded":
		return s.reloaded.login.phrase
	case "keys":
		secret := must(s.exchange.ECDH(must(ecdh.P256().NewPublicKey(s.exchange.PublicKey().Bytes()))))
		return fmt.Sprintf("%x %x", secret, s.certificate.Certificate[0])
	case "touch":
		s.touched = time.Since(began)
	case "touched":
		return time.Since(began) >= s.touched
	case "lag": // to the copy, it is the same whether its own clock or the machine's was set
		*runtime.DGClockStart += int64(must(time.ParseDuration(argument)))
	case "warnings": // those of the join come before this line
		fmt.Fprintln(os.Stderr, "no more warnings")
	default:
		return s.calendar.serve(command, argument)
	}
	return "ok"
}
