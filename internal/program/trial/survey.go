package trial

// This file has the trial with which `distgear init` observes a server.

import (
	"context"
	"fmt"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/program/witness"
)

const (
	// idleTime is how long a survey watches copies without clients. It is long enough for a clock that ticks each second.
	idleTime = 1100 * time.Millisecond

	// survivalTime is how long a successor has to stay alive. What it has inherited crashes it at once, if at all.
	survivalTime = 300 * time.Millisecond
)

// A Survey is what copies have shown under a command. Each list has the changes of private memory in one period.
type Survey struct {
	Idle   []witness.Change // before the first client
	First  []witness.Change // during the command
	Repeat []witness.Change // during a second run of the command, when caches are warm

	Exit       int  // of the command's first run
	HasServed  bool // all copies have begun to serve
	HasClients bool // one has come to the front

	// Failure is nil if all copies have joined, and each was killed and replaced while another served.
	Failure error
}

// Observe runs the command twice without faults, and then kills each copy in turn. Without a command, it does only the
// latter. The error says why it has no result, such as a signal.
func Observe(ctx context.Context, config Config) (s Survey, err error) {
	t := newTrial(ctx, config)
	cause := t.conduct(func() {
		s.HasServed = true
		t.serveDoor(&door{}, t.Front)
		if t.Command != "" {
			t.observeCommand(&s)
		}
		t.failOver()
	})

	s.HasClients, s.Failure = t.countUsed() > 0, cause
	if isInterrupt(cause) || ctx.Err() != nil {
		return s, cause
	}
	if err := t.whyBlind(); cause == nil && err != nil {
		s.Failure = fmt.Errorf("cannot look at the private memory: %w", err)
	}
	return s, nil
}

func (t *trial) observeCommand(s *Survey) {
	t.await(t.ctx, idleTime, func() bool { return false })
	s.Idle = t.look()

	t.beginLooks(true)
	s.Exit = t.runTests()
	s.First = t.lookAtRest()
	if t.ctx.Err() != nil {
		return
	}

	// Tests need not pass twice, as when they register a fixed name.
	t.printf("running the command again, to distinguish state from caches")
	t.beginLooks(true)
	t.runTests()
	s.Repeat = t.lookAtRest()
}

// failOver kills as many copies as there are, one at a time, so that the last successor has only what the hub has kept.
func (t *trial) failOver() {
	for i := 0; i < len(t.copies) && t.ctx.Err() == nil; i++ {
		victim := t.targetsOf(fault{kind: Kill, copy: i + 1})[0]
		t.update(func() {
			t.printf("%s", t.describe(Kill, victim))
			t.endLife(victim, syscall.SIGKILL)
		})
		if err := t.replace(victim); err != nil {
			t.fail(err)
		}
		t.await(t.ctx, survivalTime, func() bool { return false })
	}
}
