package show

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/record"
)

// A Change is a new state of a step or, if Step is empty, of the run.
type Change struct {
	Run     record.RunID     `json:"run"`
	Event   string           `json:"event"`
	Plan    string           `json:"plan,omitempty"`
	Step    string           `json:"step,omitempty"`
	State   string           `json:"state"`
	Node    cluster.NodeName `json:"node,omitempty"`
	Attempt int              `json:"attempt,omitempty"`
	Took    time.Duration    `json:"-"`
	Millis  int64            `json:"ms,omitempty"`
	Error   string           `json:"error,omitempty"`
	Status  json.RawMessage  `json:"status,omitempty"` // set if that has changed
}

// String formats the change as one line.
func (c Change) String() string {
	var b strings.Builder
	if c.Step == "" {
		fmt.Fprintf(&b, "%s: %s", c.Event, c.State)
	} else {
		fmt.Fprintf(&b, "  %-12s %-8s", c.Step, c.State)
		if c.Node != "" {
			fmt.Fprintf(&b, "  %-4s", c.Node)
		}
		if c.Took > 0 {
			fmt.Fprintf(&b, "  %d ms", c.Millis)
		}
		if c.Attempt > 1 {
			fmt.Fprintf(&b, "  attempt %d", c.Attempt)
		}
	}

	if c.Status != nil {
		b.WriteString("  status " + OneLine(string(c.Status)))
	}
	if c.Error != "" {
		fmt.Fprintf(&b, "  (%s)", OneLine(c.Error))
	}
	return strings.TrimRight(b.String(), " ")
}

// Changes returns the changes from before to rec; a zero before yields all of them. The run's own
// change comes last if the run or its rollback has ended, and first otherwise.
func Changes(before, rec record.Run) []Change {
	var changes []Change
	run := Change{Run: rec.ID, Event: rec.Event, State: string(rec.State), Node: rec.Node}
	if rec.State.Final() {
		run.Error = rec.Error
		run.Took = rec.Ended.Sub(rec.Started)
		run.Millis = run.Took.Milliseconds()
	}

	if string(rec.Status) != string(before.Status) {
		run.Status = rec.Status
	}
	changed := before.State != rec.State || run.Status != nil

	ends := rec.State.Final() || before.State == record.RollingBack
	if changed && !ends {
		changes = append(changes, run)
	}

	old := map[[2]string]record.Step{}
	for i, p := range before.Plans {
		for _, s := range p.Steps {
			old[[2]string{planName(p, i), s.Name}] = s
		}
	}

	type timed struct {
		Change
		at    time.Time
		ended bool // otherwise the step is in progress
	}
	var steps []timed
	for i, p := range rec.Plans {
		for _, s := range p.Steps {
			o := old[[2]string{planName(p, i), s.Name}]
			if s.State == "waiting" || o.State == s.State && o.Attempt == s.Attempt && o.Node == s.Node {
				continue
			}

			c := Change{Run: rec.ID, Event: rec.Event, Plan: p.Name, Step: s.Name, State: string(s.State), Node: s.Node, Attempt: s.Attempt}
			at, ended := s.Started, false
			switch s.State {
			case "running", "retrying", "undoing":
			default:
				if ended = !s.Ended.IsZero(); ended {
					at = s.Ended
				}
				if ended && s.State != "undone" {
					c.Took = s.Ended.Sub(s.Started)
					c.Millis = c.Took.Milliseconds()
				}
			}
			if s.State != "ok" && s.State != "undone" {
				c.Error = s.Error
			}
			steps = append(steps, timed{c, at, ended})
		}
	}

	// Steps that ended come first: those in progress may have been waiting for them.
	slices.SortStableFunc(steps, func(a, b timed) int {
		if a.ended != b.ended {
			if a.ended {
				return -1
			}
			return 1
		}
		return a.at.Compare(b.at)
	})
	for _, s := range steps {
		changes = append(changes, s.Change)
	}

	if changed && ends {
		changes = append(changes, run)
	}
	return changes
}
