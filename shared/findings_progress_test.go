package shared

import (
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/node/tasks"
)

func TestHealth_Progress(t *testing.T) {
	const now = 100_000
	type state = proto.ExecutorState
	still := func(ms int64) []tasks.Backlog { return []tasks.Backlog{{Kind: "a", Ready: 5, Moved: now - ms}} }
	missing := func(ms int64) []proto.MissingWorker {
		return []proto.MissingWorker{{Kind: "pay", Labels: "zone=a", Runs: 3, Since: now - ms}}
	}
	failed := func(ago ...time.Duration) (all []tasks.Trouble) {
		for _, d := range ago {
			all = append(all, tasks.Trouble{ID: "t", Kind: "a", At: now - d.Milliseconds(), Message: "no\nway"})
		}
		return all
	}

	for name, c := range map[string]struct {
		e    state
		want string // the beginning of the only finding or note; empty: there is none
	}{
		"deploy":         {state{Name: durableEvents, Missing: missing(29_999)}, `note no-worker: durable runs wait for a worker of "pay"`},
		"missing worker": {state{Name: durableEvents, Missing: missing(40_000)}, `no-worker: durable runs wait for a worker of "pay" with the labels zone=a: 3, since 1970-01-01T00:01:00Z (40s)`},
		"held schedule":  {state{Name: durableEvents, Schedules: 1, Unserved: []string{"a"}}, "no-worker: durable runs or schedules wait, and no node handles their events: a"},
		"held of tasks":  {state{Name: "x", Schedules: 1, Unserved: []string{"a"}}, `no-worker: executor "x" has tasks or schedules that wait`},
		"stuck":          {state{Name: durableEvents, Stuck: 2}, "stuck: runs are stuck, because an undo or a step after a pivot keeps failing: 2"},
		"no room":        {state{Name: "x", NoRoom: true, ArchivedBytes: 3 << 20}, "no-room: new durable runs and tasks are refused: the hub has no space to keep more that have ended; these take 3.0 MiB"},

		"hung":            {state{Name: "x", Hung: 2, OldestHung: &tasks.Trouble{Kind: "a"}}, `hung: executor "x" has tasks that hang beyond their Timeout, and keep their slots: 2; the oldest is of "a"`},
		"failed":          {state{Name: "x", LastFailed: failed(time.Hour, time.Minute, time.Second)}, `failed: executor "x" has tasks that have failed permanently: 2; the latest is "t" of "a", 1s ago: "no\nway"`},
		"failed long ago": {state{Name: "x", LastFailed: failed(time.Hour)}, ""},

		"runs stand":    {state{Name: durableEvents, Backlogs: still(30_000)}, `backlog: durable runs of "a" do not move: 5 are ready, and no node has taken one for 30s`},
		"tasks stand":   {state{Name: "x", Backlogs: still(30_000)}, `backlog: executor "x" has tasks of "a" that do not move: 5 are ready`},
		"moves":         {state{Name: "x", Backlogs: still(29_999)}, ""},
		"paused":        {state{Name: "x", Backlogs: still(90_000), Paused: "why"}, ""},
		"unserved":      {state{Name: "x", Backlogs: still(90_000), Unserved: []string{"a"}}, "no-worker"},
		"slow rate":     {state{Name: "x", Backlogs: still(90_000), Limits: tasks.Limits{Rate: 10}}, ""},
		"slow key rate": {state{Name: "x", Backlogs: still(90_000), Limits: tasks.Limits{KeyRate: 10}}, ""},
		"rate is used":  {state{Name: "x", Backlogs: still(90_000), Limits: tasks.Limits{Rate: 1000}, Rate: 1}, ""},
		"another kind":  {state{Name: "x", Backlogs: append(still(90_000), still(1000)...), Limits: tasks.Limits{Rate: 1000}}, ""},
		"rate is idle":  {state{Name: "x", Backlogs: still(90_000), Limits: tasks.Limits{Rate: 1000}}, "backlog"},
	} {
		c.e.Workers = 1
		all := []tasks.ExecutorInfo{{ExecutorState: c.e, Now: now}}
		var h Health
		h.checkRoom(all)
		h.checkStuck(all, 0)
		h.checkExecutors(all)

		var got []string
		for _, f := range h.Findings {
			got = append(got, f.Code+": "+f.What)
		}
		for _, f := range h.Notes {
			got = append(got, "note "+f.Code+": "+f.What)
		}
		if len(got) != min(len(c.want), 1) || !strings.HasPrefix(strings.Join(got, ""), c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
