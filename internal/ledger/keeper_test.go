package ledger_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/test/testkit"
)

// slowSink handles the loss of its session slowly.
type slowSink struct {
	began, wait chan struct{} // wait is closed when Lost may return
	over        atomic.Bool
}

func (*slowSink) Event(*proto.Output) {}
func (s *slowSink) Lost() {
	if s.over.Load() { // the next session, when the client is closed
		return
	}
	close(s.began)
	<-s.wait
	s.over.Store(true)
}

// The next session begins when all objects have been notified that the one before is lost. Otherwise the notice could be taken for one
// about the next session.
func TestClient_TheNextSessionBeginsAfterTheLoss(t *testing.T) {
	h, s := startTestHub(t)
	c := join(t, s, testkit.TTL)
	slow := &slowSink{began: make(chan struct{}), wait: make(chan struct{})}
	if _, err := c.Object(proto.KindLock, "l", 0, slow).Open(t.Context()); err != nil {
		t.Fatal(err)
	}
	id, _ := c.Session()
	h.expire(id) // so the connection's goroutine notifies, not the keeper
	<-slow.began
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond) // the keeper checks every 100 ms
	defer cancel()
	if err := c.Ready(ctx); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a session has begun while a sink handles the loss of the one before: %v", err)
	}
	close(slow.wait)
	if err := c.Ready(t.Context()); err != nil || !slow.over.Load() {
		t.Fatal(err)
	}
}
