package hub_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestProgramNotices_OutliveARestart(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, true)
	home, member := attachPair(t, h.run, h.run)
	if !slices.Contains(home.HubModes(), protocol.ModeNotices) {
		t.Fatal("a durable run at the highest level may send no notices")
	}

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

// A hub of a lower level would end the run where it replays a notice.
func TestProgramNotices_NeedTheirLevelToBeDurable(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, true)
	h.Close()
	h.cfg.Dir, h.cfg.MaxLevel = filepath.Join(filepath.Dir(h.cfg.Dir), "lower"), int(proto.LevelDeploys-1)
	h.start(t)

	if modes := attachProcess(t, h.run).HubModes(); len(modes) > 0 {
		t.Errorf("a durable run below the level has the modes %v", modes)
	}
	h.run.Name, h.run.Durable = "in memory", false
	if modes := attachProcess(t, h.run).HubModes(); !slices.Equal(modes, []string{protocol.ModeNotices, protocol.ModeLazyResults}) {
		t.Errorf("a run in memory has the modes %v", modes)
	}
}
