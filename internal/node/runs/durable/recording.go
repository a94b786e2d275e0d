package durable

import (
	"context"
	"fmt"
	"time"

	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// A Recording is a replay.Journal. It is declared here too because gateways serve it, and import no test support.
type Recording struct {
	Event string       `json:"event"`
	Run   record.RunID `json:"run"`
	Input []byte       `json:"input"`
	Tells []string     `json:"tells"`
	Units [][]byte     `json:"units"`
	Round uint64       `json:"round,omitempty"`
	Key   string       `json:"key,omitempty"`
	Mark  string       `json:"mark,omitempty"`
}

// Record returns a copy of the input and the journal of a run, decrypted.
func (c *Client) Record(ctx context.Context, id record.RunID) (*Recording, error) {
	v, err := c.Inspect(ctx, string(id))
	if err == nil {
		err = RequireOpen(string(id), &v)
	}
	if err != nil {
		return nil, err
	}
	if v.State == taskqueue.Ended && len(v.Journal) == 0 {
		return nil, fmt.Errorf("%w: run %s has no journal: it never began, or was large and has ended below feature level 7", fault.ErrInvalid, id)
	}

	r := &Recording{Event: v.Kind, Run: id, Input: v.Input, Round: v.Round, Key: v.Key, Mark: ids.Mark(v.HandlerSum)}
	if r.Units, err = runlog.Units(v.Journal); err != nil {
		return nil, err
	}

	var describer journal.Describer
	for _, u := range r.Units {
		at, lines, err := describer.Describe(u)
		if err != nil {
			return nil, err
		}
		for _, line := range lines {
			r.Tells = append(r.Tells, at.UTC().Format(time.RFC3339)+" "+line)
		}
	}
	return r, nil
}
