package fsm

import (
	"cmp"
	"slices"

	"github.com/distgear/distgear/internal/machine/table"
)

// Maps and waiting work share Config.Memory. What exceeds it moves to the Engine at the end of each entry.
//
// Waiting work is the inputs and journals of tasks and runs, and the items of queues. Each of those is read once, when
// its turn comes, whereas an entry of a map may be read any number of times. So waiting work gets only enough memory
// for short waits, and maps get the rest.
const (
	workShare     = 2 // waiting work takes this part of the budget at most,
	maxWorkMemory = 64 << 20
)

// A spiller is a machine that can move values to disk without a visible effect.
type spiller interface {
	// measure returns how many bytes of memory evict can free, and how many the machine adds to bulkBytes.
	measure() (evictable, bulk int64)

	// evict frees some memory, and reports whether there was any to free.
	evict(pool *table.Pool) bool

	// share returns what measure has returned last, and the account of s that includes it.
	share(s *State) (*budgetShare, *account)
}

type budgetShare struct{ evictable, bulk int64 }

// An account adds up the shares of maps, or those of waiting work.
type account struct {
	budgetShare
	victims []spiller // to evict from, largest first
}

// budgetState is the part of a State that keeps it within Config.Memory. It is not replicated.
type budgetState struct {
	maps, work account
	unmeasured []*object // the spillers that have changed in this entry
}

func (x *sharedMap) measure() (evictable, bulk int64) {
	usage := x.Usage()
	return x.Evictable(), usage.InMemory + usage.OnDisk
}

func (x *queue) measure() (evictable, bulk int64)    { return x.Evictable(), x.Usage().OnDisk }
func (x *executor) measure() (evictable, bulk int64) { return x.Waiting() }

func (x *sharedMap) evict(pool *table.Pool) bool { return x.Evict(pool) }
func (x *queue) evict(pool *table.Pool) bool     { return x.Evict(pool) }
func (x *executor) evict(*table.Pool) bool       { return x.Evict() }

func (x *sharedMap) share(s *State) (*budgetShare, *account) { return &x.counted, &s.maps }
func (x *queue) share(s *State) (*budgetShare, *account)     { return &x.counted, &s.work }
func (x *executor) share(s *State) (*budgetShare, *account)  { return &x.counted, &s.work }

// WaitingOnDisk returns the bytes of waiting work that this replica has moved to its Engine.
func (s *State) WaitingOnDisk() int64 { return s.work.bulk }

// measureLater has the next boundMemory measure an object.
func (s *State) measureLater(o *object) {
	if !o.unmeasured && s.cfg.Engine != nil {
		o.unmeasured = true
		s.unmeasured = append(s.unmeasured, o)
	}
}

// boundMemory measures the objects that have changed, and evicts values until the state fits into Config.Memory.
func (s *State) boundMemory() {
	if len(s.unmeasured) == 0 {
		return
	}

	for _, o := range s.unmeasured {
		o.unmeasured = false
		if x, ok := o.stateMachine.(*executor); ok {
			x.UseDisk(s.pool) // not earlier, because restoring a small executor replaces its queue
		}
		if x, ok := o.stateMachine.(spiller); ok {
			s.measure(x)
		}
	}
	clear(s.unmeasured)
	s.unmeasured = s.unmeasured[:0]

	s.evictBeyond(&s.work, min(s.cfg.Memory/workShare, maxWorkMemory))
	s.evictBeyond(&s.maps, max(s.cfg.Memory-s.work.evictable, 0))
}

func (s *State) measure(x spiller) {
	share, total := x.share(s)
	evictable, bulk := x.measure()
	total.evictable += evictable - share.evictable
	total.bulk += bulk - share.bulk
	*share = budgetShare{evictable, bulk}
}

func (s *State) evictBeyond(a *account, limit int64) {
	if a.evictable < limit/2 {
		a.victims = nil // others may be the largest when memory is short again
	}

	for a.evictable > limit && s.pool.Err() == nil {
		if len(a.victims) == 0 {
			s.chooseVictims(a)
		}

		victim := a.victims[0]
		evicted := victim.evict(s.pool)
		s.measure(victim)
		if !evicted {
			a.victims = a.victims[1:]
		} else if x, ok := victim.(*sharedMap); ok {
			s.startSampling(x)
		}
	}
}

// chooseVictims selects the machines of an account that take the most memory, so that small ones stay there. It
// visits all objects, and therefore selects enough for a while: a quarter of the memory.
func (s *State) chooseVictims(a *account) {
	type candidate struct {
		spiller
		bytes int64
	}
	var all []candidate
	for _, o := range s.names {
		if x, ok := o.stateMachine.(spiller); ok {
			if share, total := x.share(s); total == a && share.evictable > 0 {
				all = append(all, candidate{x, share.evictable})
			}
		}
	}
	slices.SortFunc(all, func(a, b candidate) int { return cmp.Compare(b.bytes, a.bytes) })

	missing := a.evictable / 4
	for _, c := range all {
		a.victims = append(a.victims, c.spiller)
		if missing -= c.bytes; missing <= 0 {
			return
		}
	}
}
