package hub_test

import (
	"bytes"
	"slices"
	"testing"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/machine/program"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// exerciseCheckpoints has a member send a checkpoint that is larger than its window, append to it after
// disturb, and lose its session as to a guard.
func exerciseCheckpoints(t *testing.T, run relay.Config, disturb func()) {
	t.Helper()
	home, member := attachPair(t, run, run)

	frames := bytes.Repeat([]byte("frames!!"), program.Window/7)
	member.Send(protocol.Message{Kind: protocol.Commit, Seen: []protocol.Goroutine{{ID: 7}}})
	member.Send(protocol.Message{Kind: protocol.Commit, Checkpoints: []protocol.Goroutine{{ID: 7, Body: frames}}})
	member.Sync()
	disturb()
	member.Send(protocol.Message{Kind: protocol.Commit, Checkpoints: []protocol.Goroutine{{ID: 7, Pinned: true, Body: []byte("outcome")}}})
	member.Sync()

	will := member.Will()
	if err := will.Execute(within(t)); err != nil {
		t.Fatal(err)
	}
	home.Expect(protocol.Left)
	if starts := home.Expect(protocol.Start).Starts; len(starts) != 1 || string(starts[0].Body) != string(frames)+"outcome" {
		t.Errorf("home has got %d goroutines, and not the checkpoint", len(starts))
	}
}

func TestProgramCheckpoints_OutliveARestart(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, true)
	exerciseCheckpoints(t, h.run, func() { h.Close(); h.start(t) })
}

func TestProgramCheckpoints_OutliveATakeOver(t *testing.T) {
	testkit.Long(t, "it waits for elections among three hubs")
	t.Parallel()
	hubs := threeHubs(t)
	run := relay.Config{Hub: hubs[0].URL() + "," + hubs[1].URL() + "," + hubs[2].URL(), Name: "render", Build: "one", Durable: true, TTL: 3 * testkit.TTL}
	exerciseCheckpoints(t, run, func() { hubs[max(slices.IndexFunc(hubs, (*hub.Hub).Writer), 0)].Close() })
}
