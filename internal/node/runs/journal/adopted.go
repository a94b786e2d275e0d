package journal

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
)

// An adoption holds for the rest of a run, because the journal keeps each of its decisions: which call of the changed
// handler stands for a recorded step or sleep, and which recorded calls the handler no longer makes. Release 0.5.0
// ignores these records, and so leaves the run to other nodes.

// Names of Value records.
const (
	// adoptedStepsValue is the prefix, before a plan, for its PlanHistory.adoptedSteps.
	adoptedStepsValue = "adopted steps of plan "
	// droppedValue holds the index of a call among those with its key, and that key.
	droppedValue = "dropped call"
	// keptValue holds the same for a call that is Kept.
	keptValue = "kept call"
	// trailValue holds a Trail and Places. It replaces an earlier one.
	trailValue = "trail of calls"
)

// adoptionMark is the content of a LenientValue record that an operator's decision has caused.
const adoptionMark = "adopted"

// Loosen returns the record which says that the handler goes on although it differs. isAdoption says that an operator
// has decided so.
func (h *History) Loosen(isAdoption bool) *Record {
	clear(h.openWaits)
	if !isAdoption {
		return &Record{Kind: Value, Name: LenientValue}
	}
	return &Record{Kind: Value, Name: LenientValue, Input: []byte(adoptionMark)}
}

// IsBeingAdopted reports whether an adoption has begun, and the handler has not reached all recorded plans since.
func (h *History) IsBeingAdopted() bool { return h.isBeingAdopted }

// IsOfChangedHandler reports whether a handler that differs from the journal has added the call. It then comes after
// recorded calls that this handler makes later.
func (h *History) IsOfChangedHandler(c *Call) bool {
	return h.loosenedAt != 0 && c.Begin > h.loosenedAt
}

// WasParkedForChange reports whether the last record parks the run because its handler differs from the journal.
func (h *History) WasParkedForChange() bool { return h.parkedForChange == h.Last }

// AdoptSteps lets the steps of current stand for the sent steps of p from now on. A sent step keeps its recorded input
// and target, which its retries and its undo need. match pairs the plans completely. AdoptSteps returns the record
// of the decision, or nil if no sent step differs.
func (p *PlanHistory) AdoptSteps(current *Plan, match *StepMatch) *Record {
	var changed []Step
	facts := p.Facts()
	for cur, rec := range match.JournalStep {
		step, recorded := current.Steps[cur], &p.Shape.Steps[rec]
		sameTarget := step.Node == recorded.Node && slices.Equal(step.Labels, recorded.Labels)
		sameInput := step.Computed == recorded.Computed && bytes.Equal(step.Input, recorded.Input) && !slices.Contains(match.SentChanged, cur)
		if facts[rec].Sent && !(sameTarget && sameInput) {
			step.Name, step.After, step.Input = recorded.Name, nil, bytes.Clone(step.Input)
			changed = append(changed, step)
		}
	}
	if changed == nil {
		return nil
	}

	var u Unit
	u.Add(&Record{Kind: Planned, Shape: &Plan{Name: p.Shape.Name, Steps: changed}})
	p.adoptedSteps = changed
	return &Record{Kind: Value, Name: adoptedStepsValue + p.Shape.Name, Input: u.Bytes(0)}
}

// RevokeAdoptedSteps returns the record that takes back AdoptSteps.
func (p *PlanHistory) RevokeAdoptedSteps() *Record {
	return &Record{Kind: Value, Name: adoptedStepsValue + p.Shape.Name}
}

// AsAdopted returns a copy of the plan, for comparisons only, in which the sent steps are as the adopted handler makes
// them. It returns nil if no adoption has changed a sent step.
func (p *PlanHistory) AsAdopted() *PlanHistory {
	if p.adoptedSteps == nil {
		return nil
	}

	byName := map[string]*Step{}
	for i := range p.adoptedSteps {
		byName[p.adoptedSteps[i].Name] = &p.adoptedSteps[i]
	}
	adopted := &PlanHistory{Shape: &Plan{Name: p.Shape.Name, Rollback: p.Shape.Rollback, Steps: slices.Clone(p.Shape.Steps)}, Records: slices.Clone(p.Records)}
	for i := range adopted.Records {
		r := &adopted.Records[i]
		if r.Kind != Sent {
			continue
		}
		if step := &adopted.Shape.Steps[r.Step]; byName[step.Name] != nil {
			now := byName[step.Name]
			step.Input, step.Computed, step.Node, step.Labels, step.Elsewhere = now.Input, now.Computed, now.Node, now.Labels, now.Elsewhere
			r.HasInput = false
		}
	}
	return adopted
}

// Drop keeps all later calls from claiming a recorded value or sleep, and returns the record of that.
func (h *History) Drop(c *Call) *Record {
	c.Claimed = true
	return h.recordAbout(droppedValue, c)
}

// Keep returns the record that sets Call.Kept.
func (h *History) Keep(c *Call) *Record { return h.recordAbout(keptValue, c) }

func (h *History) recordAbout(name string, c *Call) *Record {
	index, _ := slices.BinarySearchFunc(h.byKey[c.Key].all, c.Begin, func(other *Call, begin Position) int { return cmp.Compare(other.Begin, begin) })
	return &Record{Kind: Value, Name: name, Input: append(binary.AppendUvarint(nil, uint64(index)), c.Key...)}
}

// A Trail is the digest of the first calls that the goroutine of an adopted handler makes. Their records are in the order
// of the earlier handler, so only the trail shows that a later release has moved one.
type Trail struct{ Calls, Sum uint64 }

// Add appends a call.
func (t *Trail) Add(call string) {
	sum := sha256.Sum256(append(binary.BigEndian.AppendUint64(nil, t.Sum), call...))
	t.Calls, t.Sum = t.Calls+1, binary.BigEndian.Uint64(sum[:])
}

// Places are the trails with which the other goroutines of an adopted handler have come to their values and sleeps. They
// form a set, because a goroutine has no name that lasts.
type Places struct {
	Longest uint64 // the most calls of one goroutine
	sums    map[uint64]bool
}

// Add notes the trail of a goroutine. isPlace says that its last call is a value or a sleep.
func (p *Places) Add(t Trail, isPlace bool) {
	if p.Longest = max(p.Longest, t.Calls); !isPlace {
		return
	}
	if p.sums == nil {
		p.sums = map[uint64]bool{}
	}
	p.sums[t.Sum] = true
}

// Lacks reports whether no goroutine has had a trail. A longer one is not judged: a worker may get more jobs than before.
func (p *Places) Lacks(t Trail) bool { return t.Calls <= p.Longest && !p.sums[t.Sum] }

// Record returns the record that sets History.Trail and History.Places.
func (t *Trail) Record(places Places) *Record {
	var v []byte
	for _, n := range slices.AppendSeq([]uint64{t.Calls, t.Sum, places.Longest, uint64(len(places.sums))}, maps.Keys(places.sums)) {
		v = binary.AppendUvarint(v, n)
	}
	return &Record{Kind: Value, Name: trailValue, Input: v}
}

// forgetKept handles a record after which the handler may take another path.
func (h *History) forgetKept() {
	h.Trail, h.Places = Trail{}, Places{}
	for _, c := range h.Calls {
		c.Kept = false
	}
}

// addAdopted applies a record of AdoptSteps, Drop, Keep or a Trail, and reports whether the name is that of one. A fork or
// a retry may have removed the call that the record names.
func (h *History) addAdopted(name string, v []byte) bool {
	if name == trailValue {
		r := binenc.NewReader(v)
		h.Trail = Trail{Calls: r.Uvarint(), Sum: r.Uvarint()}
		h.Places = Places{Longest: r.Uvarint()}
		for range min(r.Uvarint(), uint64(len(v))) {
			h.Places.Add(Trail{Sum: r.Uvarint()}, true)
		}
		return true
	}
	if name == droppedValue || name == keptValue {
		if index, n := binary.Uvarint(v); n > 0 && index < uint64(len(h.byKey[string(v[n:])].all)) {
			c := h.byKey[string(v[n:])].all[index]
			c.Claimed, c.Kept = c.Claimed || name == droppedValue, name == keptValue
		}
		return true
	}

	plan, ok := strings.CutPrefix(name, adoptedStepsValue)
	if !ok {
		return false
	}
	if at := h.Find(plan); at >= 0 {
		h.Plans[at].adoptedSteps = nil
		if _, records, err := Parse(v); err == nil && len(records) == 1 && records[0].Kind == Planned {
			h.Plans[at].adoptedSteps = records[0].Shape.Steps
		}
	}
	return true
}
