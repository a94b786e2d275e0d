package trial

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

// TestMain lets the test binary stand in for a woven server, which takes minutes to build.
func TestMain(m *testing.M) {
	if os.Getenv(protocol.EnvTrial) != "" {
		serve(os.Args[1], os.Args[2], os.Args[3:])
	}
	os.Exit(m.Run())
}

// serve has a listener for each address. Its mode says what it speaks, or how it fails.
func serve(number, mode string, addresses []string) {
	name := fmt.Sprintf("%s/%d", number, os.Getpid())
	fmt.Print("out of ", number, "\nand more")

	if marker, isOnce := strings.CutPrefix(mode, "once:"); isOnce && os.Mkdir(marker+number, 0o700) != nil {
		os.Exit(9)
	}
	stops := make(chan os.Signal, 1)
	signal.Notify(stops, syscall.SIGTERM)

	go answerLooks(mode)
	for _, asked := range addresses {
		listener, _ := net.Listen("tcp", "127.0.0.1:0")
		report(protocol.TrialListens, asked, listener)
		switch mode {
		case "lines", "greets":
			go serveLines(listener, name, mode == "greets")
		default:
			go func() { _ = http.Serve(listener, handlers(name, asked, listener)) }()
		}
		report(protocol.TrialAccepts, asked, listener)
	}

	if <-stops; mode == "panics" {
		os.Exit(2)
	}
	os.Exit(0)
}

func report(kind byte, asked string, listener net.Listener) {
	packet := protocol.Writer{kind}
	packet.Text("tcp")
	packet.Text(asked)
	packet.Text(listener.Addr().String())

	socket, _ := strconv.Atoi(os.Getenv(protocol.EnvTrial))
	_, _ = syscall.Write(socket, packet)
	_, _ = syscall.Read(socket, make([]byte, 1))
}

// answerLooks reports a change of main.count in the mode "counts", and ends the socket in the mode "blind".
func answerLooks(mode string) {
	number, _ := strconv.Atoi(os.Getenv(protocol.EnvLooks))
	socket := os.NewFile(uintptr(number), "looks")
	defer socket.Close()

	for request := make([]byte, 1); mode != "blind"; {
		if _, err := socket.Read(request); err != nil {
			return
		}
		seen := protocol.Sighting{HasNotes: true}
		if mode == "counts" && request[0] == protocol.LookAgain {
			seen.Changes = [][]protocol.PlaceStep{{{Kind: protocol.PlaceVariable, Scope: "main", Name: "count"}}}
		}
		var w protocol.Writer
		w.Sighting(&seen)
		_, _ = socket.Write(append(binary.LittleEndian.AppendUint32(nil, uint32(len(w))), w...))
	}
}

func serveLines(listener net.Listener, name string, greets bool) {
	for {
		conn, _ := listener.Accept()
		go func() {
			defer conn.Close()
			if greets {
				fmt.Fprintln(conn, "hello")
			}
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				fmt.Fprintln(conn, name)
			}
		}()
	}
}

func handlers(name, asked string, listener net.Listener) http.Handler {
	routes := http.NewServeMux()
	routes.HandleFunc("/name", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, name) })
	routes.HandleFunc("/asked", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, asked) })
	routes.HandleFunc("/exit", func(http.ResponseWriter, *http.Request) { os.Exit(0) })
	routes.HandleFunc("/deaf", func(http.ResponseWriter, *http.Request) { listener.Close() })
	routes.HandleFunc("/empty", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	routes.HandleFunc("/hang", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	routes.HandleFunc("/events", func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, name)
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	routes.HandleFunc("/echo", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = w.Write(body)
	})
	routes.HandleFunc("/hints", func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusEarlyHints)
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Trailer", "Sum")
		fmt.Fprint(w, "body")
		w.Header().Set("Sum", r.Trailer.Get("Sum"))
	})
	routes.HandleFunc("/same", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNotModified) })
	routes.HandleFunc("/upgrade", func(w http.ResponseWriter, _ *http.Request) {
		conn, buffered, _ := w.(http.Hijacker).Hijack()
		defer conn.Close()
		fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: echo\r\n\r\n")
		_, _ = io.Copy(conn, buffered.Reader)
	})
	return routes
}
