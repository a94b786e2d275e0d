package runs

import (
	"strings"

	"github.com/distgear/distgear/internal/base/ids"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// The ID of a run becomes free again, and may then be raised for other work. So if the raiser has chosen the ID,
// the keys of the steps have a mark of the work: run/plan/step~MARK/do. See docs/adr/ids.md.

// markedKey returns the key of a step's Do with a mark.
func markedKey(key, mark string) string {
	return strings.TrimSuffix(key, wire.DoSuffix) + mark + wire.DoSuffix
}

// HasGenerated reports whether NewID has returned an ID.
func (g *Registry) HasGenerated(id string) bool { return strings.HasPrefix(id, g.idPrefix) }

// markKeys gives the steps of a new plan the run's mark, if it has one. It is called with mu held.
func (r *Run) markKeys(p *Plan) {
	if r.durable != nil {
		r.durable.markKeys(p)
		return
	}
	if r.ctx == nil {
		return
	}

	// A run that is not durable has the mark in the key of its handler.
	if mark, ok := strings.CutPrefix(r.ctx.CommandKey, string(r.id)); ok && mark != "" {
		for _, s := range p.Steps {
			s.Key = markedKey(s.Key, mark)
		}
	}
}

// markKeys is Run.markKeys for a durable run, and journals the keys. A later owner takes them from there, so a
// step keeps its key whichever release that owner has, and also if the input is encrypted anew.
func (ds *durableState) markKeys(p *Plan) {
	if ds.KeySum == 0 {
		return
	}

	mark := ids.Mark(ds.KeySum)
	for _, s := range p.Steps {
		// The key of a child is its ID, by which users find it. The child marks its own steps.
		if s.Durable || ds.past.RecordedKey(p.Name, s.Name) != "" {
			continue
		}
		if ds.past.BeginKeys() {
			ds.unit.Add(journal.KeysRecord())
		}
		s.Key = markedKey(s.Key, mark)
		ds.unit.Add(journal.KeyRecord(p.Name, s.Name, s.Key))
	}
}
