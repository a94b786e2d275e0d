package hub_test

import (
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestProgramNotices_OutliveARestart(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, true)
	home, member := attachPair(t, h.run, h.run)

	member.Send(protocol.Message{Kind: protocol.Notice, Process: protocol.Home, Body: []byte("before")})
	member.Sync()
	h.Close()
	h.start(t)
	member.Send(protocol.Message{Kind: protocol.Notice, Process: protocol.Home, Body: []byte("after")})

	for _, want := range []string{"before", "after"} {
		if got := home.Expect(protocol.Notice); string(got.Body) != want || got.Process != 2 {
			t.Errorf("home has got %q from process %d, want %q from the member", got.Body, got.Process, want)
		}
	}
}
