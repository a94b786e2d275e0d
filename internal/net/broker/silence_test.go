package broker

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/test/testkit"
)

// A server that answers pings keeps its connection. One that stops answering loses it.
func TestSilence_EndsTheConnection(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()

	const answered = 3
	pings := make(chan int)
	go func() {
		count := 0
		defer func() { pings <- count }()
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()

		_, _ = io.WriteString(conn, "INFO {\"max_payload\":1048576}\r\n")
		for lines := bufio.NewScanner(conn); lines.Scan(); {
			if strings.HasPrefix(lines.Text(), "PING") {
				if count++; count <= answered {
					_, _ = io.WriteString(conn, "PONG\r\n")
				}
			}
		}
	}()

	c, err := Dial(t.Context(), ConnConfig{URLs: l.Addr().String(), Logger: quiet(), silenceInterval: 300 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if got := testkit.Receive(t, "the end of the connection", pings); got != answered+2 {
		t.Errorf("the connection ended after %d pings, of which %d were answered", got, answered)
	}
}
