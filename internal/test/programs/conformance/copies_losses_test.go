//go:build linux && (amd64 || arm64)

package conformance

import (
	"net"
	"testing"
)

func TestCopies_ReportWhatTheyWouldLose(t *testing.T) {
	t.Parallel()
	server := buildCopies(t, "testdata/copies/losses")
	run := func(name string, test func(*testing.T, copiedServer)) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, server.withNewState(t))
		})
	}

	for command, report := range map[string]string{
		"slow":       "main.work (main.go:42) has taken a value from a shared queue",
		"compute":    "main.mark (main.go:77) removes an entry that its goroutine has added",
		"skip":       "main.mark (main.go:77) removes an entry that its goroutine has added",
		"background": "changes the state in the background, after the response to its request was sent",
		"exit":       "this copy ends without SIGTERM or SIGINT",
	} {
		run(command, func(t *testing.T, s copiedServer) {
			c := s.start(t)
			c.send(command)
			c.stderr.await(t, report)
		})
	}

	// A turn is split only if some response waits for it.
	run("transfer", func(t *testing.T, s copiedServer) {
		c := s.start(t)
		c.send("transfer")
		c.stderr.await(t, "debited")
		c.dial(t).expect(t, "mark", "ok")
		c.stderr.await(t, "main.transfer (main.go:64) has changed the state without a lock in the roots, and waits for a goroutine that is blocked")
	})

	// The first removes a key from a map, and the second shortens a slice.
	for command, function := range map[string]string{"mark": "main.mark", "add": "main.dropBatch"} {
		run("hang-up after "+command, func(t *testing.T, s copiedServer) {
			c := s.start(t)
			client := c.dial(t)
			client.expect(t, command, "ok")
			must(t, client.conn.Close())
			c.stderr.await(t, "changes the state because a client has hung up")
			c.stderr.await(t, function)
		})
	}

	run("harmless", func(t *testing.T, s copiedServer) {
		c := s.start(t)
		must(t, c.dial(t).conn.Close())
		c.stdout.await(t, "departed")
		for _, command := range []string{"quick", "empty", "mark", "unmark", "swap", "awaited", "quick"} {
			c.expect(t, command, "ok")
		}
		c.perform(t, "kill")
		if text := c.stderr.String(); text != "distgear: copy 1: signal: killed\n" {
			t.Errorf("the copy says: %s", text)
		}
	})

	run("shutdown within a turn", func(t *testing.T, s copiedServer) {
		c := s.start(t)
		c.expect(t, "linger", "ok")
		c.perform(t, "term")
		c.stderr.await(t, "the latest changes of this copy are not stored")
	})

	run("wait group", func(t *testing.T, s copiedServer) {
		first := s.start(t)
		first.expect(t, "add", "ok")
		first.kill(t)

		second := s.start(t)
		second.send("wait")
		second.stderr.await(t, "has waited 5 s at a wait group of a copy that has ended")
	})

	run("standby", func(t *testing.T, s copiedServer) {
		broker, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		must(t, err)
		defer broker.Close()

		c := s.start(t, broker.Addr().String())
		c.stderr.await(t, "a goroutine from main.subscribe (main.go:122) reads from a connection that start-up has dialled")
		c.stderr.await(t, "start-up has left a transaction of database/sql open")
	})
}
