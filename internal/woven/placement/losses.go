package placement

// This file decides where a goroutine goes on whose member is gone.
//
// Only a lack of memory is ever held against a goroutine. Other losses are counted all the same, because a goroutine
// that takes its whole machine down looks just like one whose machine was taken away, and new members may come for ever.
// Home settles the question: an innocent goroutine finishes there, and a deadly one ends the program as it would alone.

const (
	// The members of one machine die together, so a goroutine may be sent to many in which it never begins. Its data may
	// also kill each of them on arrival. So excusesPerLoss such losses count as one.
	excusesPerLoss = 8

	// Machines of one kind report slightly different sizes. Up to one part in sameMemoryShare is no difference.
	sameMemoryShare = 32
)

// Losses is what has happened to a goroutine since it last made progress. The zero value means nothing.
type Losses struct {
	Count     int   // the processes that were lost with it
	Excused   int   // further ones since Count last rose, which were leaving or had not begun it
	Shortages int   // the part of Count that ran out of memory
	Lacked    int64 // the bytes of the largest process that ran out of memory
}

// A Loss is the end of the member that had a goroutine.
type Loss struct {
	IsExcused   bool // the member was leaving, or is known not to have begun the goroutine
	OutOfMemory bool
	Memory      int64 // the member's, in bytes
}

// A Room is a member that could take a goroutine.
type Room struct {
	Process uint32
	Memory  int64 // bytes
}

// A Fate says where a goroutine goes on.
type Fate uint8

// The fates.
const (
	ToMember      Fate = iota
	ToHome             // no member is suitable, but one may come
	KeptAtHome         // it has reached the limit, and no further member gets it
	LastTryAtHome      // no process has more memory, and only home has as much
	NoRoom             // the program ends
)

func isMore(memory, than int64) bool { return memory > than+than/sameMemoryShare }

// Fits reports whether a process has more memory than all those that ran out of it with the goroutine.
func (l *Losses) Fits(memory int64) bool { return l.Lacked == 0 || isMore(memory, l.Lacked) }

// Shuns reports whether the goroutine should stay in a process with the memory here, rather than go to one with the
// memory there.
func (l *Losses) Shuns(there, here int64) bool { return !l.Fits(there) && isMore(here, there) }

// Note records a loss.
func (l *Losses) Note(loss Loss) {
	if loss.OutOfMemory {
		l.Lacked = max(l.Lacked, loss.Memory, 1)
	}
	if loss.IsExcused && l.Count > 0 {
		l.Excused++
	}
	if loss.IsExcused && l.Excused < excusesPerLoss {
		return
	}

	l.Count, l.Excused = l.Count+1, 0
	if loss.OutOfMemory {
		l.Shortages++
	}
}

// Decide returns the goroutine's fate after its latest loss, and for ToMember the members to choose from. home is
// home's memory. Home comes last, because the program does not outlive it.
func (l *Losses) Decide(latest Loss, limit int, home int64, members []Room) (Fate, []uint32) {
	var larger, equal []uint32
	for _, member := range members {
		if l.Fits(member.Memory) {
			larger = append(larger, member.Process)
		} else if !isMore(l.Lacked, member.Memory) {
			equal = append(equal, member.Process)
		}
	}

	// A home that is known to be too small settles nothing, so larger members get more tries.
	mostUnexplained := limit
	if len(larger) > 0 && !l.Fits(home) {
		mostUnexplained = max(limit, limit*excusesPerLoss)
	}

	switch {
	case l.Count-l.Shortages >= mostUnexplained:
		return KeptAtHome, nil
	case len(larger) > 0:
		return ToMember, larger // this needs no limit, since Lacked rises with each shortage
	case l.Fits(home):
		return ToHome, nil

	// No process has more. But the memory may have gone to another goroutine, or to another process of the machine.
	case len(equal) > 0 && l.Shortages < limit:
		return ToMember, equal
	case !latest.OutOfMemory:
		return ToHome, nil
	case l.Shortages < min(limit, 2) && !isMore(l.Lacked, home):
		return LastTryAtHome, nil
	}
	return NoRoom, nil
}
