package sshhosts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/program/sshconn"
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
		for k, data, err := home.Receive(); k != kindGone; k, data, err = home.Receive() {
			if err != nil {
				t.Fatalf("%q: the guest has not reported the loss: %v", script, err)
			}
			if k == sshconn.KindFails || k == kindOutput {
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
	for k, data, err := home.Receive(); k != kindGone; k, data, err = home.Receive() {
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

// TestMain lets this executable be the agent of a host.
func TestMain(m *testing.M) {
	if len(os.Args) != 3 || os.Args[1] != GuestCommand {
		os.Exit(m.Run())
	}
	if err := Serve(context.Background(), os.Stdin, os.Stdout, ship.Cache{Dir: os.Args[2]}); err != nil {
		os.Exit(1)
	}
}

// startMember has a guest run a script as its member, and returns home's end of the connection.
func startMember(t *testing.T, script string) *sshconn.Wire {
	t.Helper()
	conn, err := sshconn.Dial(t.Context(), sshconn.Here, sshconn.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.HangUp(sshconn.CloseTimeout) })

	if err := conn.Execute(fmt.Sprintf("exec %s %s %s", sshconn.Quote(os.Args[0]), GuestCommand, sshconn.Quote(t.TempDir()))); err != nil {
		t.Fatal(err)
	}
	_, err = conn.SendProgram(ship.New([]byte(script)))
	if err := errors.Join(err, conn.SendJSON(kindStart, start{Number: 2})); err != nil {
		t.Fatal(err)
	}
	return conn.Wire
}
