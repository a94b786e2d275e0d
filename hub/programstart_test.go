package hub_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
)

func TestPrograms_HomeSaysWhatItWaitsFor(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, false)
	lines := make(chan string, 16) // more than there can be changes
	config := h.run
	config.Awaited, config.Notify = 2, func(line string) { lines <- line }
	home, _ := attachPair(t, config, h.run)

	stale := h.run
	stale.Build = "two"
	_, conn := protocoltest.Pipe(t)
	if _, err := relay.Attach(t.Context(), stale, conn); !errors.Is(err, relay.ErrOtherBuild) || !errors.Is(err, relay.ErrRefused) {
		t.Fatalf("got %v, want a refusal of the other build", err)
	}

	for line := range lines {
		if line == "waiting for members: 1 of 2; one refused: other build" {
			break
		}
		t.Log(line)
	}
	attachProcess(t, h.run)
	home.Expect(protocol.Joined)
}

func TestPrograms_StartSaysThatNoHubAnswers(t *testing.T) {
	t.Parallel()
	wrongPort, wrongCluster := newProgramHub(t, false).run, newProgramHub(t, false).run
	wrongPort.Hub, wrongCluster.Cluster = testkit.FreeAddrs(t, 1)[0], "other"

	for want, config := range map[string]relay.Config{"no hub responds at": wrongPort, `has no hub of the cluster "other"`: wrongCluster} {
		ctx, cancel := context.WithCancelCause(t.Context())
		config.Notify = func(line string) { cancel(errors.New(line)) }
		_, conn := protocoltest.Pipe(t)
		_, err := relay.Attach(ctx, config, conn)
		if line := context.Cause(ctx); err == nil || line == nil || !strings.Contains(line.Error(), want) {
			t.Errorf("got the line %v and the error %v, want %q", line, err, want)
		}
		cancel(nil)
	}
}
