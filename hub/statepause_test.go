package hub_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// announcePauses takes a further turn, in which the copy says that its build can pause.
func (c *textCopy) announcePauses() {
	c.Send(protocol.Message{Kind: protocol.Enter, Needs: protocol.CanPause})
	c.await(protocol.Enter)
	c.commit(&protocol.Message{Kind: protocol.Enter, Write: true})
}

func expectUnchanged(t *testing.T, err error, part string) {
	t.Helper()
	if refusal, ok := errors.AsType[*status.StateError](err); !ok || refusal.Cause != status.Conflict || !strings.Contains(refusal.Text, part) {
		t.Errorf("got %v, want a conflict with %q", err, part)
	}
}

func TestChangeState_IsInTheLogAndNeedsCopiesThatPause(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, true)
	c := joinText(t, h.run)
	c.commit(setText("old").Commit())
	expectUnchanged(t, h.ChangeState(within(t), h.run.Name, setText("new")), "an earlier release of DistGear has built copy 2")
	c.announcePauses()
	if got := c.held.Objects[textRoot].Numbers; bytes.HasPrefix(got, []byte("new")) {
		t.Errorf("the copy has got the refused change: %q", got)
	}

	// The change is so large that it is staged, and applied in slices.
	text, result := strings.Repeat("new", 3*program.MaxChunk), make(chan error, 1) // the test may have failed before it receives
	go func() { result <- h.ChangeState(within(t), h.run.Name, setText(text)) }()
	for len(c.held.Objects[textRoot].Numbers) < len(text) {
		if m := c.await(protocol.AboutPause); m.Needs == protocol.PauseAsked {
			c.Send(protocol.Message{Kind: protocol.Notice, Needs: protocol.PauseReached, Count: m.Count})
		}
	}
	succeed(t, testkit.Receive(t, "the end of the change", result))

	c.Close()
	h.Close()
	h.start(t)
	joinText(t, h.run).expectUnderLock(text)
}

func TestChangeState_NamesASilentCopy(t *testing.T) {
	t.Parallel()
	h := newProgramHub(t, false)
	c := joinText(t, h.run)
	c.commit(setText("old").Commit())
	c.announcePauses()

	result := make(chan error, 1) // the test may have failed before it receives
	go func() { result <- h.ChangeState(t.Context(), h.run.Name, setText("new")) }()
	if m := c.await(protocol.AboutPause); m.Needs != protocol.PauseAsked || m.Kind > protocol.Lease {
		t.Errorf("the request is %+v, which a copy of release 0.3.0 must be able to read", m)
	}
	expectUnchanged(t, testkit.Receive(t, "the end of the change", result), "no response has come from copy 2")

	c.Close()
	joinText(t, h.run).expectUnderLock("old")
}
