// Package meter decides how far a pool has come, from what home can see of its goroutines. A pool is the goroutines of
// one go statement.
//
//	var m meter.Meter
//	pool := m.Read(now, &sight) // about once a second
//
// # Guarantees
//
// A reading is final only if a closed channel or a wait group shows that no more tasks are to come, and the pool has
// had no earlier round. Nothing can show that a first round will be the only one.
package meter

import "github.com/distgear/distgear/internal/woven/protocol"

const (
	// mostMarks is the number of readings with news over which a rate is taken. A fixed time would be too short for
	// tasks of minutes, or too long for those of milliseconds.
	mostMarks = 20

	// A pool that has nothing left and no news for restAfter nanoseconds has no rate.
	restAfter = 5e9
)

// Counts are what the goroutines of a pool have done. A goroutine's source is the channel that it takes tasks from.
type Counts struct {
	Started, Ended uint64 // goroutines
	Returns        uint64 // a goroutine with a task has come back to its source
	Last           uint64 // a goroutine with a task has ended
}

// Add adds other counts.
func (c *Counts) Add(more Counts) {
	c.Started += more.Started
	c.Ended += more.Ended
	c.Returns += more.Returns
	c.Last += more.Last
}

// A Sight is what home sees of a pool at one moment.
type Sight struct {
	Counts // of all processes

	AtHome  uint64 // goroutines that are at home, or wait there for a process
	Holding uint64 // those of them that have a task

	// The sources of the goroutines at home.
	Sources, OpenSources int
	Queued               uint64

	// The starter is the goroutine that has executed the go statement.
	IsAwaited   bool   // the starter is done with that, and waits for the pool
	Unstarted   uint64 // goroutines that it has added to its wait group, and has yet to start
	Announced   uint64 // tasks that it has added at once to a wait group which the workers count down
	HasRepeated bool   // the pool has had several starters or rounds
}

func (s *Sight) live() uint64 { return s.Started - min(s.Ended, s.Started) }

// hasWorkers tells workers from goroutines that receive just once, such as a buffer from a list of free ones.
func (s *Sight) hasWorkers() bool { return s.Returns > 0 || s.Sources > 0 && s.Ended == 0 }

func (s *Sight) readGoroutines() protocol.Pool {
	return protocol.Pool{Done: s.Ended, Left: s.live() + s.Unstarted, Final: s.IsAwaited || s.Unstarted > 0}
}

func (s *Sight) readWorkers() protocol.Pool {
	p := protocol.Pool{Workers: true, Done: s.Returns + s.Last, Left: s.Queued + s.Holding}
	elsewhere := s.live() - min(s.AtHome, s.live())

	// If each worker has a channel of its own, home does not see those of the members' workers.
	seesAll := s.Sources == 1 || s.Sources > 1 && elsewhere == 0
	p.Final = seesAll && s.OpenSources == 0 || s.live() == 0

	// A worker in a member has a task, unless it may be waiting at an empty channel.
	if p.Final || seesAll && s.Queued > 0 {
		p.Left += elsewhere
	}

	if !p.Final && s.Announced > s.Started && s.Announced >= p.Done+s.Queued {
		p.Left, p.Final = s.Announced-p.Done, true
	}
	return p
}

type mark struct {
	at   int64
	done uint64
}

// A Meter follows one pool. Times are in nanoseconds.
type Meter struct {
	Began int64 // when the first goroutine was started

	marks []mark // oldest first; done rises
}

// Read returns the pool's figures, without its name.
func (m *Meter) Read(now int64, s *Sight) protocol.Pool {
	p := s.readGoroutines()
	if s.hasWorkers() {
		p = s.readWorkers()
	}
	p.Final = p.Final && !s.HasRepeated

	if len(m.marks) == 0 || p.Done < m.marks[len(m.marks)-1].done { // the unit has changed
		m.marks = []mark{{at: m.Began}}
	}
	switch latest := m.marks[len(m.marks)-1]; {
	case p.Done > latest.done:
		m.marks = append(m.marks[max(len(m.marks)-mostMarks, 0):], mark{now, p.Done})
	case p.Done == 0, p.Left == 0 && (p.Final || now-latest.at > restAfter):
		return p
	}

	p.Recent, p.Window = p.Done-m.marks[0].done, uint64(now-m.marks[0].at)
	return p
}
