package sshhosts

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/programhub/ship"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// Home may hang up as soon as it learns of a loss, so a cause that comes later is never shown.
func TestServe_NamesTheCauseBeforeTheLoss(t *testing.T) {
	for script, cause := range map[string]string{
		"#!/no/such/loader\n":     "needs a C library",
		"#!/bin/sh\nkill -9 $$\n": "signal: killed",
	} {
		home := startMember(t, script)

		var said strings.Builder
		for k, data, err := home.receive(); k != kindGone; k, data, err = home.receive() {
			if err != nil {
				t.Fatalf("%q: the guest has not reported the loss: %v", script, err)
			}
			if k == kindFails || k == kindOutput {
				said.Write(data)
			}
		}
		if !strings.Contains(said.String(), cause) {
			t.Errorf("%q: before the loss the guest has said %q, want %q", script, &said, cause)
		}
	}
}

// Otherwise the program could end before home has the output of a child that has exited.
func TestServe_SendsStandardOutputBeforeLaterMessages(t *testing.T) {
	const size, rounds = 100_000, 20 // the size is more than a pipe holds
	home := startMember(t, fmt.Sprintf("#!/bin/sh\nfor i in $(seq %d); do head -c %d /dev/zero; printf m >&$%s; done\n", rounds, size, protocol.EnvLink))

	output, messages := 0, 0
	for k, data, err := home.receive(); k != kindGone; k, data, err = home.receive() {
		switch {
		case err != nil:
			t.Fatal(err)
		case k == kindStdout:
			output += len(data)
		case k == kindStream:
			if messages += len(data); output < messages*size {
				t.Fatalf("message %d has come after %d bytes of output, want %d", messages, output, messages*size)
			}
		}
	}
	if output != rounds*size || messages != rounds {
		t.Errorf("home has got %d bytes and %d messages, want %d and %d", output, messages, rounds*size, rounds)
	}
}

// startMember has a guest run a script as its member, and returns home's end of the connection.
func startMember(t *testing.T, script string) *wire {
	t.Helper()
	program, cache := ship.New([]byte(script)), ship.Cache{Dir: t.TempDir()}
	if err := cache.Put(program.ID, "", program.Packed("")); err != nil {
		t.Fatal(err)
	}

	ours, theirs := net.Pipe()
	home := &wire{in: bufio.NewReader(ours), out: ours}
	const goroutines = 2
	ended := make(chan error, goroutines)
	go func() { ended <- errors.Join(Serve(context.Background(), theirs, theirs, cache), theirs.Close()) }()
	go func() {
		ended <- errors.Join(home.sendJSON(kindOffer, offer{Program: program.ID}), home.send(kindStart, []byte{2, 0, 0, 0}))
	}()
	t.Cleanup(func() {
		if err := errors.Join(ours.Close(), <-ended, <-ended); err != nil {
			t.Error(err)
		}
	})

	if _, err := io.CopyN(io.Discard, home.in, int64(len("\n"+answerPrefix+answerServes+"\n"))); err != nil {
		t.Fatal(err)
	}
	return home
}
