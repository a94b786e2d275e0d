package observe

import (
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// An Outcome is how something ended. The first five have the numbers of wire.Outcome.
type Outcome uint8

// The outcomes of commands, and then the further ones of plans and runs.
const (
	Unknown Outcome = iota
	OK
	FailedClean
	FailedDirty
	NeverRan
	Failed
	RolledBack
	Cancelled
	Stuck
	Suspended // the durable run goes on later, or on another node
	numOutcomes
)

// String returns the outcome as the value of a label or an attribute.
func (o Outcome) String() string {
	return [numOutcomes]string{"unknown", "ok", "failed_clean", "failed_dirty", "never_ran", "failed", "rolled_back", "cancelled", "stuck", "suspended"}[o]
}

// Meters holds the counters of a node. The zero value is disabled. It is safe for concurrent use.
type Meters struct {
	enabled atomic.Bool

	Commands Family // served by this node, by kind
	Tasks    Family // attempts run by this node's workers, by kind
	Runs     Family // by event
	Plans    Family // by event
	Steps    Family // by kind
	Undos    Family // by kind

	LockAcquisitions   Sampler
	LockHandoffs       atomic.Uint64
	LockWait, LockHold Histogram
}

// Enable makes the node count from now on.
func (m *Meters) Enable() { m.enabled.Store(true) }

// Enabled reports whether the node counts. m may be nil.
func (m *Meters) Enabled() bool { return m != nil && m.enabled.Load() }

// A Meter counts the outcomes and durations of one kind.
type Meter struct {
	Outcomes  [numOutcomes]Sampler
	Durations Histogram
}

// Record counts something that has just ended.
func (m *Meter) Record(o Outcome, began time.Time) {
	if weight := m.Outcomes[o].Count(); weight > 0 {
		m.Durations.Add(time.Since(began), weight)
	}
}

// Count is Record without a duration.
func (m *Meter) Count(o Outcome) { m.Outcomes[o].Count() }

const (
	// maxMeteredKinds is how many kinds of a Family have a meter of their own.
	maxMeteredKinds = 200

	// OtherKinds stands for all further kinds. No handler can have this name.
	OtherKinds = "_other"
)

// A Family has a Meter for each kind. The zero value is empty.
type Family struct {
	mu     sync.Mutex
	byKind atomic.Pointer[map[string]*Meter] // replaced as a whole, under mu
}

// All returns the meters by their kinds. The caller must not change the map.
func (f *Family) All() map[string]*Meter {
	if all := f.byKind.Load(); all != nil {
		return *all
	}
	return nil
}

// Of returns the meter of a kind.
func (f *Family) Of(kind string) *Meter {
	if m := f.All()[kind]; m != nil {
		return m
	}
	return f.add(kind)
}

func (f *Family) add(kind string) *Meter {
	f.mu.Lock()
	defer f.mu.Unlock()

	old := f.All()
	if old[kind] == nil && len(old) >= maxMeteredKinds {
		kind = OtherKinds
	}
	if m := old[kind]; m != nil {
		return m
	}

	all := map[string]*Meter{strings.Clone(kind): {}}
	maps.Copy(all, old)
	f.byKind.Store(&all)
	return all[kind]
}
