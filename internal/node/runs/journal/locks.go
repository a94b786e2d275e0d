package journal

import "github.com/distgear/distgear/internal/net/transport/wire"

// LocksValue names the Value records that say whether the handler holds shared locks. Only the last one counts.
// They are the owner's notes, and no call of the handler reaches them.
const LocksValue = "locks"

// Locks is the content of a LocksValue record. The zero value means that the handler holds none.
type Locks struct {
	Held     string // describes them
	Reported bool   // the run was parked because it has lost them
}

// Record returns the record of l.
func (l Locks) Record() *Record {
	r := &Record{Kind: Value, Name: LocksValue}
	if l.Held != "" {
		r.Input = append([]byte{flagIf(1, l.Reported)}, l.Held...)
	}
	return r
}

func parseLocks(b []byte) Locks {
	if len(b) == 0 {
		return Locks{}
	}
	return Locks{Held: string(b[1:]), Reported: b[0] != 0}
}

// Locks returns what the handler held at the end of the journal.
func (h *History) Locks() Locks {
	recorded := h.values[LocksValue]
	if len(recorded) == 0 {
		return Locks{}
	}
	return parseLocks(recorded[len(recorded)-1])
}

// doubtLocks sets Doubt if the run has failed under a lock, and the retry keeps the result of a step that ran under
// it. Others have had the lock since. end is the result of findFailure.
func (t *retry) doubtLocks(end int) {
	var locks Locks
	taken := 0
	for i := range min(end, len(t.records)) {
		if r := &t.records[i]; r.Kind == Value && r.Name == LocksValue {
			locks, taken = parseLocks(r.Input), i
		}
	}
	if locks.Held == "" {
		return
	}

	for i := range t.out {
		if r := &t.out[i]; r.source > taken && r.Kind == Reported && r.Report.Outcome == wire.OK {
			shape := t.plans[r.Plan].shape
			if int(r.Step) < len(shape.Steps) { // an adoption may have changed the shape since
				t.addDoubt("its step %s/%s ran under %s, which the run has released since, so its result may be out of date",
					shape.Name, shape.Steps[r.Step].Name, locks.Held)
			}
		}
	}
}
