package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// LockVerb is an operation on a lock.
type LockVerb string

// The operations on a lock. The model cannot know why a TryLock fails, so it allows a refusal at
// any time.
const (
	Lock      LockVerb = "lock"
	Unlock    LockVerb = "unlock" // record a lost lock as an Unknown Unlock: it may be free from then on
	RLock     LockVerb = "rlock"
	RUnlock   LockVerb = "runlock"
	Downgrade LockVerb = "downgrade"
)

// Grant is the response of a lock.
type Grant struct {
	OK    bool   // the lock was acquired
	Token uint64 // zero if the lock has no tokens, or the token was not recorded
}

// Locked is the state of LockModel.
type Locked struct {
	writer      int    // client+1; zero if there is no writer
	readers     uint64 // a bit for each client
	writerToken uint64 // the highest token of a writer
	maxToken    uint64 // the highest token of any holder
}

// LockModel returns the model of a mutex or a read/write mutex. A writer excludes all other holders.
// A writer's token exceeds all earlier tokens, and a reader's those of all earlier writers.
//
// Clients are numbered 0 to 63 and hold at most one grant each. A client whose Unlock is Unknown
// must continue under another number.
func LockModel() Model[Locked, LockVerb, Grant] {
	return Model[Locked, LockVerb, Grant]{Step: func(s Locked, op Op[LockVerb, Grant]) (Locked, bool) {
		me := uint64(1) << (op.Client & 63)
		token := op.Out.Token

		switch op.In {
		case Lock, RLock:
			if op.Unknown || !op.Out.OK {
				return s, true // even if the lock was granted, the client did not use it
			}
			write := op.In == Lock
			if s.writer != 0 || write && s.readers != 0 || token != 0 && (token <= s.writerToken || write && token <= s.maxToken) {
				return s, false
			}

			s.maxToken = max(s.maxToken, token)
			if write {
				s.writer, s.writerToken = op.Client+1, s.maxToken
			} else {
				s.readers |= me
			}
			return s, true
		case Unlock, Downgrade:
			if s.writer != op.Client+1 {
				return s, op.Unknown
			}
			s.writer = 0
			if op.In == Downgrade {
				s.readers |= me
			}
			return s, true
		case RUnlock:
			if s.readers&me == 0 {
				return s, op.Unknown
			}
			s.readers &^= me
			return s, true
		}
		return s, false
	}}
}

// PermitsIn is an operation on a semaphore: it acquires K permits or, with Release, releases them.
// Record lost permits as an Unknown release.
type PermitsIn struct {
	K       int
	Release bool
}

// SemaphoreModel returns the model of a semaphore with size permits. An acquire returns true if it
// succeeds, and may return false at any time.
func SemaphoreModel(size int) Model[int, PermitsIn, bool] {
	return Model[int, PermitsIn, bool]{Step: func(used int, op Op[PermitsIn, bool]) (int, bool) {
		switch {
		case op.In.Release:
			return max(0, used-op.In.K), used >= op.In.K || op.Unknown
		case op.Unknown || !op.Out:
			return used, true
		}
		return used + op.In.K, used+op.In.K <= size
	}}
}

// RegisterVerb is a kind of operation on a register.
type RegisterVerb string

// The operations on a register.
const (
	Load          RegisterVerb = "load"
	Store         RegisterVerb = "store"
	Add           RegisterVerb = "add"
	CompareAndSet RegisterVerb = "compare and set" // A is the expected value, B the new one
	Delete        RegisterVerb = "delete"          // maps only; OK if the entry existed
	LoadOrStore   RegisterVerb = "load or store"   // maps only; OK if the entry existed
)

// RegisterIn is an operation on a register, or on one key of a map.
type RegisterIn struct {
	Key  string // maps only
	Verb RegisterVerb
	A, B int64
}

// Value is the response of a register, a map or a queue.
type Value struct {
	V  int64 // the value read, or the sum after Add
	OK bool  // CompareAndSet succeeded, or the map's entry exists
}

// RegisterModel returns the model of a counter, or a register with compare-and-set, that starts at
// zero.
func RegisterModel() Model[int64, RegisterIn, Value] {
	return Model[int64, RegisterIn, Value]{Step: func(v int64, op Op[RegisterIn, Value]) (int64, bool) {
		switch op.In.Verb {
		case Load:
			return v, op.Unknown || op.Out.V == v
		case Store:
			return op.In.A, true
		case Add:
			v += op.In.A
			return v, op.Unknown || op.Out.V == v
		case CompareAndSet:
			done := v == op.In.A
			if done {
				v = op.In.B
			}
			return v, op.Unknown || op.Out.OK == done
		case Delete, LoadOrStore:
		}
		return v, false
	}}
}

// MapModel returns the model of an initially empty map with independent keys. With only LoadOrStore,
// Delete and Load it models a set. CompareAndSet requires an existing entry with the value A.
func MapModel() Model[Value, RegisterIn, Value] {
	return Model[Value, RegisterIn, Value]{
		Key: func(in RegisterIn) string { return in.Key },
		Step: func(was Value, op Op[RegisterIn, Value]) (now Value, ok bool) {
			now = was
			want := was // the expected answer
			switch op.In.Verb {
			case Load:
			case Store:
				now, want = Value{op.In.A, true}, Value{}
			case Add:
				now = Value{was.V + op.In.A, true}
				want = now
			case LoadOrStore:
				if !was.OK {
					now = Value{op.In.A, true}
					want = Value{op.In.A, false}
				}
			case Delete:
				now, want = Value{}, Value{OK: was.OK}
			case CompareAndSet:
				want = Value{OK: was.OK && was.V == op.In.A}
				if want.OK {
					now = Value{op.In.B, true}
				}
			default:
				return was, false
			}
			return now, op.Unknown || op.Out == want
		},
	}
}

// QueueVerb is a kind of operation on a queue.
type QueueVerb string

// The operations on a queue.
const (
	Put      QueueVerb = "put"      // OK if the item was added
	Take     QueueVerb = "take"     // OK unless the queue was empty
	Peek     QueueVerb = "peek"     // OK unless the queue was empty
	Len      QueueVerb = "len"      // V is the length
	Transfer QueueVerb = "transfer" // from the first queue to the second; otherwise like Take
)

// QueueIn is an operation on a queue.
type QueueIn struct {
	Verb   QueueVerb
	Second bool  // operate on the second queue, which Transfer moves to
	V      int64 // the item to Put
}

// Queues is the state of [QueueModel]: the items of each queue, oldest first.
type Queues [2][]int64

// QueueModel returns the model of one or two FIFO queues, each with the given capacity; zero means
// unbounded.
func QueueModel(capacity int) Model[Queues, QueueIn, Value] {
	full := func(q []int64) bool { return capacity > 0 && len(q) >= capacity }
	return Model[Queues, QueueIn, Value]{
		Equal: func(a, b Queues) bool { return slices.Equal(a[0], b[0]) && slices.Equal(a[1], b[1]) },
		hints: queueHints,
		Step: func(s Queues, op Op[QueueIn, Value]) (Queues, bool) {
			i := 0
			if op.In.Second {
				i = 1
			}
			q := s[i]
			empty := len(q) == 0

			switch op.In.Verb {
			case Put:
				if op.Unknown && full(q) || !op.Unknown && !op.Out.OK {
					return s, op.Unknown || full(q)
				}
				s[i] = append(q[:len(q):len(q)], op.In.V)
				return s, !full(q)
			case Take, Transfer:
				transfer := op.In.Verb == Transfer
				if op.Unknown && (empty || transfer && full(s[1])) || !op.Unknown && !op.Out.OK {
					return s, op.Unknown || empty || transfer && full(s[1])
				}
				if empty || !op.Unknown && op.Out.V != q[0] {
					return s, false
				}

				s[i] = q[1:]
				if transfer {
					if full(s[1]) {
						return s, false
					}
					s[1] = append(s[1][:len(s[1]):len(s[1])], q[0])
				}
				return s, true
			case Peek:
				return s, op.Unknown || op.Out.OK == !empty && (empty || op.Out.V == q[0])
			case Len:
				return s, op.Unknown || op.Out.V == int64(len(q))
			}
			return s, false
		},
	}
}

// queueHints assumes that each item is put once. An unknown put has taken effect if its item was
// seen. The other unknown operations differ only by verb and queue, because no answer shows their items.
func queueHints(ops []Op[QueueIn, Value]) []hint {
	firstSeen := map[int64]time.Duration{}
	for _, op := range ops {
		if !op.Unknown && op.Out.OK && op.In.Verb != Put && op.In.Verb != Len {
			firstSeen[op.Out.V] = min(op.Return, cmp.Or(firstSeen[op.Out.V], op.Return))
		}
	}

	hints := make([]hint, len(ops))
	for i, op := range ops {
		hints[i].kind = QueueIn{Verb: op.In.Verb, Second: op.In.Second}
		if op.In.Verb == Put {
			hints[i].doneBy = firstSeen[op.In.V]
		}
	}
	return hints
}

// TotalModel returns a model that checks only that a queue conserves its items: none is lost, taken
// twice, or taken without having been put. Each unknown Take excuses one missing item. Order and
// length are not checked. The test must put each value once, and drain the queue at the end.
func TotalModel() Model[struct{}, QueueIn, Value] {
	return Model[struct{}, QueueIn, Value]{Audit: func(ops []Op[QueueIn, Value]) error {
		put, taken, mayMiss := map[int64]bool{}, map[int64]int{}, 0 // put[v] is false if unknown
		for _, op := range ops {
			switch {
			case op.In.Verb == Put && (op.Unknown || op.Out.OK):
				put[op.In.V] = !op.Unknown
			case op.In.Verb == Take && op.Unknown:
				mayMiss++
			case op.In.Verb == Take && op.Out.OK:
				taken[op.Out.V]++
			}
		}

		var faults []string
		for _, v := range slices.Sorted(maps.Keys(taken)) {
			if _, ok := put[v]; !ok {
				faults = append(faults, fmt.Sprintf("%d came out and was never put", v))
			}
			if taken[v] > 1 {
				faults = append(faults, fmt.Sprintf("%d came out %d times", v, taken[v]))
			}
		}

		var missing []int64
		for v, certain := range put {
			if certain && taken[v] == 0 {
				missing = append(missing, v)
			}
		}
		slices.Sort(missing)
		if len(missing) > mayMiss {
			faults = append(faults, fmt.Sprintf("%v were put and did not come out, when %d takes are unknown", missing, mayMiss))
		}
		return joinFaults(faults)
	}}
}

// LatchIn is an operation on a latch: it counts down with an ID from 0 to 63 or, with Wait, waits
// until the latch is open.
type LatchIn struct {
	ID   int
	Wait bool
}

// LatchModel returns the model of a latch that opens after count distinct IDs. A count-down returns
// the number of IDs that are still missing.
func LatchModel(count int) Model[uint64, LatchIn, int] {
	return Model[uint64, LatchIn, int]{Step: func(seen uint64, op Op[LatchIn, int]) (uint64, bool) {
		missing := func() int {
			n := count
			for b := seen; b != 0; b &= b - 1 {
				n--
			}
			return max(0, n)
		}

		if op.In.Wait {
			return seen, op.Unknown || missing() == 0
		}
		seen |= 1 << (op.In.ID & 63)
		return seen, op.Unknown || op.Out == missing()
	}}
}

// Arrival is a barrier's response to a party: the generation, and the party's index in it.
type Arrival struct {
	Generation uint64
	Index      int
}

// BarrierModel returns the model of a cyclic barrier. Each generation has the given number of
// parties, indexed from 0, and none is released before the last has arrived. A client's generations
// increase. Do not record an arrival at a barrier that broke, or record it with [Pending.Never].
func BarrierModel(parties int) Model[struct{}, struct{}, Arrival] {
	return Model[struct{}, struct{}, Arrival]{Audit: func(ops []Op[struct{}, Arrival]) error {
		var faults []string
		generations, last, unknown := map[uint64][]Op[struct{}, Arrival]{}, map[int]uint64{}, 0
		for _, op := range ops {
			if op.Unknown {
				unknown++
				continue
			}
			g := op.Out.Generation
			generations[g] = append(generations[g], op)
			if l, ok := last[op.Client]; ok && g <= l {
				faults = append(faults, fmt.Sprintf("client %d was in generation %d after %d", op.Client, g, l))
			}
			last[op.Client] = g
		}

		for _, g := range slices.Sorted(maps.Keys(generations)) {
			arrivals := generations[g]
			indexes := map[int]bool{}
			for _, op := range arrivals {
				indexes[op.Out.Index] = op.Out.Index >= 0 && op.Out.Index < parties
				for _, other := range arrivals {
					if op.Return < other.Call {
						faults = append(faults, fmt.Sprintf("generation %d: client %d was let go before client %d came", g, op.Client, other.Client))
					}
				}
			}
			unknown -= parties - len(arrivals)
			if len(arrivals) > parties || len(indexes) != len(arrivals) || slices.Contains(slices.Collect(maps.Values(indexes)), false) {
				faults = append(faults, fmt.Sprintf("generation %d of %d parties: %d came, with %d different indexes", g, parties, len(arrivals), len(indexes)))
			}
		}

		if unknown < 0 {
			faults = append(faults, fmt.Sprintf("%d parties are missing in all generations together", -unknown))
		}
		return joinFaults(faults)
	}}
}

// UniqueModel returns the model of a source of unique numbers. No number is issued twice, and a
// number is higher than all that were issued before it was requested.
func UniqueModel() Model[struct{}, struct{}, uint64] {
	return Model[struct{}, struct{}, uint64]{Audit: func(ops []Op[struct{}, uint64]) error {
		ops = slices.DeleteFunc(slices.Clone(ops), func(op Op[struct{}, uint64]) bool { return op.Unknown })
		slices.SortFunc(ops, func(a, b Op[struct{}, uint64]) int { return cmp.Compare(a.Out, b.Out) })

		var faults []string
		var latest Op[struct{}, uint64] // of the lower numbers, the one asked for last
		for i, op := range ops {
			if i > 0 && ops[i-1].Out == op.Out {
				faults = append(faults, fmt.Sprintf("%d was given to client %d and to client %d", op.Out, ops[i-1].Client, op.Client))
			}
			if op.Return < latest.Call {
				faults = append(faults, fmt.Sprintf("%d was given before %d was asked for", op.Out, latest.Out))
			}
			if op.Call > latest.Call {
				latest = op
			}
		}
		return joinFaults(faults)
	}}
}

// joinFaults returns an error that lists the first faults, or nil if there are none.
func joinFaults(faults []string) error {
	if len(faults) == 0 {
		return nil
	}

	const enough = 10
	if len(faults) > enough {
		faults = append(faults[:enough], fmt.Sprintf("and %d more", len(faults)-enough))
	}
	return fmt.Errorf("%s", strings.Join(faults, "; "))
}
