package protocol

// Activity says where a program's goroutines run, and what they hand to each other. It follows the
// Usage in the Body of a Report. All its numbers count from the start of the program.
type Activity struct {
	Statements []Statement // most work first
	Locks      []Lock      // most moves first
	Progress   Progress
}

// The limits of an Activity. What is beyond them has the least work or the fewest moves.
const (
	MaxStatements = 50
	MaxShares     = 128 // of one Statement
	MaxLocks      = 20
	MaxText       = 300 // bytes
)

// A Statement is a go statement, or a call of a method like WaitGroup.Go.
type Statement struct {
	Name  string  // of what it starts
	Place string  // "main.go:21"
	Why   string  // one sentence on why its goroutines run where they do
	Ran   []Share // by Process

	// Goroutines counts each goroutine once. It is not the sum of Ran, which has a goroutine
	// that moved in each of its processes, and lacks those that have not begun.
	Goroutines uint64
}

// A Share is the part of a Statement's goroutines that ran in one process.
type Share struct {
	Process    uint32
	Goroutines uint64
	Work       uint64 // nanoseconds; too low, or zero, where measuring would slow the goroutines down
}

// A Lock is a lock, an atomic word or a channel that several processes use.
type Lock struct {
	Name    string
	Channel bool
	Moves   uint64 // hand-overs of its ownership token or of a value, and operations that home performed for members
	Waited  uint64 // nanoseconds, of all goroutines; at a channel, also while they wait for a partner
}

// Append appends the encoding of a to b.
func (a *Activity) Append(b []byte) []byte {
	w := Writer(b)
	w.Uint(uint64(len(a.Statements)))
	for _, s := range a.Statements {
		w.Text(s.Name)
		w.Text(s.Place)
		w.Text(s.Why)
		w.Uint(s.Goroutines)
		w.Uint(uint64(len(s.Ran)))
		for _, share := range s.Ran {
			w.Uint(uint64(share.Process))
			w.Uint(share.Goroutines)
			w.Uint(share.Work)
		}
	}

	w.Uint(uint64(len(a.Locks)))
	for _, l := range a.Locks {
		w.Text(l.Name)
		w.Bool(l.Channel)
		w.Uint(l.Moves)
		w.Uint(l.Waited)
	}

	a.Progress.encode(&w)
	return w
}

// ParseReport returns the parts of the Body of a Report, and reports whether they were complete.
// The Activity is empty unless the run has ModeWatched or ModeProgress.
func ParseReport(body []byte) (u Usage, a Activity, ok bool) {
	r := Reader{Rest: body}
	for _, field := range u.fields() {
		*field = r.Uint()
	}
	if len(r.Rest) == 0 {
		return u, a, !r.Failed
	}

	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		s := Statement{Name: r.Text(), Place: r.Text(), Why: r.Text(), Goroutines: r.Uint()}
		for shares := r.Uint(); shares > 0 && !r.Failed; shares-- {
			s.Ran = append(s.Ran, Share{Process: uint32(r.Uint()), Goroutines: r.Uint(), Work: r.Uint()})
		}
		a.Statements = append(a.Statements, s)
	}
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		a.Locks = append(a.Locks, Lock{Name: r.Text(), Channel: r.Bool(), Moves: r.Uint(), Waited: r.Uint()})
	}
	a.Progress.decode(&r)
	return u, a, !r.Failed
}
