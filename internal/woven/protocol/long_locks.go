package protocol

// This file is what a copy tells its launcher for operators. It is the Body of a Lease that the copy sends back, so it
// never reaches the hub's log, and a launcher that does not know it drops it.

// The limits of a Diagnosis.
const (
	MostLongLocks = 16
	MostLockUsers = 4   // holders of one lock, and also places of its waiters
	LongestPlace  = 200 // bytes
)

// A Diagnosis replaces the one before it.
type Diagnosis struct {
	Drains bool
	Locks  []LongLock
	More   bool // locks were left out
}

// A LongLock is a shared lock that goroutines of one copy have held, or waited for, for long.
type LongLock struct {
	Key     Key
	Waiting uint64 // goroutines, also those that Waiters leaves out

	Holders, Waiters []LockUser // the oldest first
}

// A LockUser is a holder of a lock, or stands for the goroutines that wait for it at one place.
type LockUser struct {
	Goroutine uint64
	For       uint64 // milliseconds
	At        string // where it has called Lock; empty if that is unknown

	Count uint64 // of waiters

	// These are for a holder.
	Reads        bool
	NowAt, Doing string
	WaitsFor     Key // of a shared lock, or zero
}

// Diagnosis appends a diagnosis.
func (w *Writer) Diagnosis(d *Diagnosis) {
	w.Bool(d.Drains)
	w.Bool(d.More)
	w.Uint(uint64(len(d.Locks)))
	for _, l := range d.Locks {
		w.key(l.Key)
		w.Uint(l.Waiting)
		w.lockUsers(l.Holders)
		w.lockUsers(l.Waiters)
	}
}

// Diagnosis reads a diagnosis.
func (r *Reader) Diagnosis() Diagnosis {
	d := Diagnosis{Drains: r.Bool(), More: r.Bool()}
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		d.Locks = append(d.Locks, LongLock{Key: r.key(), Waiting: r.Uint(), Holders: r.lockUsers(), Waiters: r.lockUsers()})
	}
	return d
}

func (w *Writer) lockUsers(users []LockUser) {
	w.Uint(uint64(len(users)))
	for _, u := range users {
		w.Uint(u.Goroutine)
		w.Uint(u.For)
		w.Text(u.At)
		w.Uint(u.Count)
		w.Bool(u.Reads)
		w.Text(u.NowAt)
		w.Text(u.Doing)
		w.key(u.WaitsFor)
	}
}

func (r *Reader) lockUsers() (users []LockUser) {
	for n := r.Uint(); n > 0 && !r.Failed; n-- {
		users = append(users, LockUser{
			Goroutine: r.Uint(), For: r.Uint(), At: r.Text(), Count: r.Uint(),
			Reads: r.Bool(), NowAt: r.Text(), Doing: r.Text(), WaitsFor: r.key(),
		})
	}
	return users
}
