package fsm

import (
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// After a restore, all former workers are quiet at once. A task must not be blamed for each of them.
func TestExecutor_WorkersThatAreQuietAtOnceAreOneLoss(t *testing.T) {
	for name, tc := range map[string]struct {
		level  proto.Level
		apart  int64 // ms between two workers
		goesOn bool
	}{
		"at once":            {proto.LevelWorkflows, 0, true},
		"one after another":  {proto.LevelWorkflows, 1600, false},
		"as older logs have": {proto.LevelWorkflows - 1, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			const submitter, later = 7, 8
			dead := []machine.Session{11, 12, 13, 14}
			c := newCrew(t, append([]machine.Session{submitter, later}, dead...)...)
			c.Apply(c.now, proto.AppendCluster(nil, tc.level, 0))
			for _, s := range dead {
				c.do(s, proto.Op{Verb: proto.VerbWorkerOffer, Val: offer(1)})
			}
			c.do(submitter, proto.Op{Verb: proto.VerbTaskSubmit, Val: spec("a")})

			// The worst order is that in which each quiet worker has the task.
			c.now += 1600
			for range len(dead) {
				holder := slices.IndexFunc(dead, func(s machine.Session) bool { return startsTask(c.hear(s)) })
				if holder < 0 {
					break
				}
				c.Apply(c.now, proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryQuiet, Session: dead[holder]}))
				dead = slices.Delete(dead, holder, holder+1)
				c.now += tc.apart
			}

			if got := startsTask(c.do(later, proto.Op{Verb: proto.VerbWorkerOffer, Val: offer(1)})); got != tc.goesOn {
				t.Errorf("a later worker gets the task: %t, want %t", got, tc.goesOn)
			}
		})
	}
}

func startsTask(outputs []proto.Output) bool {
	return slices.ContainsFunc(outputs, func(o proto.Output) bool {
		return o.Req == 0 && o.Code == machine.Message && taskqueue.Code(o.Aux) == taskqueue.StartTask
	})
}
