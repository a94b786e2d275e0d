package broker

import (
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

func TestConn_DialsAgainAfterALongLine(t *testing.T) {
	t.Parallel()
	up, received := make(chan struct{}, 1), make(chan string, 1)
	c := dialExternal(t, "", func() { up <- struct{}{} })
	if _, err := c.Subscribe("a", func(data []byte) { received <- string(data) }); err != nil {
		t.Fatal(err)
	}

	// With the line end of its message, this text is the server's error.
	text := strings.TrimSpace(longLineError)
	exchange := func() {
		t.Helper()
		if err := c.Publish("a", []byte(text)); err != nil {
			t.Fatal(err)
		}
		if got := testkit.Receive(t, "the message", received); got != text {
			t.Errorf("received %q", got)
		}
	}
	exchange()
	if n := c.nc.Stats().Reconnects; n > 0 {
		t.Fatalf("a message has caused %d reconnections", n)
	}

	if err := c.Publish(strings.Repeat("a", 2*defaultControlLine), nil); err != nil {
		t.Fatal(err)
	}
	testkit.Receive(t, "the reconnection", up)
	exchange()
}
