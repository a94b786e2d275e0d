package machine

// Reasons why a barrier broke, in Aux of Broken.
const (
	Abandoned = 1 + iota // a party cancelled its wait
	Lost                 // a party's session ended
	Failed               // the action failed
	WasReset             // Reset while parties waited
)

// Barrier is a cyclic barrier: a fixed number of parties wait for each other, generation after
// generation. The zero value is in generation 1.
//
//	b.Await(&out, who, 3, false) // the third arrival releases all
//	b.Await(&out, last, 3, true) // with an action: the last party receives Granted and runs it
//	b.Trip(&out, last, false)    // the action has run: all are released
//
// The first arrival of a generation sets the number of parties. A party that arrives while the
// action runs is early: it waits for a later generation.
//
// Invariants:
//   - Generation numbers grow (L10).
//   - All parties of a generation receive the same answer, OK or Broken.
//   - The barrier breaks if a party abandons its wait (also by a timeout) or loses its session
//     before the release, or if the action fails. It then answers Broken until Reset.
//   - Each Await is answered exactly once with OK, Broken, Gone or Invalid, unless its session
//     ends. The party that runs the action receives Granted before that.
type Barrier struct {
	finished uint64    // number of finished generations
	parties  int       // of this generation; 0: nobody waits
	broken   uint64    // the reason; 0: not broken
	acting   bool      // all parties have arrived, and the last one runs the action
	arrivals []arrival // in order; while acting, those after the first parties are early
}

type arrival struct {
	who    Who
	action bool // the party runs the action if it is the last
}

// NewBarrier returns a barrier in the generation after gens. Pass the highest Generation of all
// dropped or destroyed barriers, so that the numbers under one name never decrease.
func NewBarrier(gens uint64) *Barrier { return &Barrier{finished: gens} }

// Await adds the caller as a party and waits for the others. If the last party passes action, it
// runs the barrier's action before the release.
//
//   - OK to each party in order of arrival, when all have arrived and the action has run: Num is
//     the generation, Aux the index of arrival, from 0.
//   - Granted: the caller is the last party; it must run the action and then call Trip. Num is
//     the generation, Aux its index. The answer is still to come.
//   - Broken: the barrier is broken until Reset. Num is the generation, Aux the reason.
//   - Invalid: parties is not positive, or differs from that of the waiting generation, which is
//     in Num (0: nobody waits). Nothing is changed.
func (x *Barrier) Await(out *Out[None], who Who, parties int, action bool) {
	if parties <= 0 || x.parties != 0 && x.parties != parties {
		out.Emit(who, Invalid, uint64(x.parties))
		return
	}
	if x.broken != 0 {
		x.emit(out, who, Broken, x.broken)
		return
	}

	x.parties = parties
	x.arrivals = append(x.arrivals, arrival{who, action})
	x.releaseComplete(out)
}

// Trip records that the action has run. who is the Await that received Granted, not a new request.
//
//   - OK to each party, as for Await. Early arrivals then form the next generation, which may be
//     complete in turn.
//   - Broken to each party and early arrival, if failed is set: Aux is Failed.
//   - Stale: the caller does not run the action, or no longer does because it has received Broken.
//     Nothing is changed.
func (x *Barrier) Trip(out *Out[None], who Who, failed bool) {
	switch {
	case !x.acting || x.arrivals[x.parties-1].who != who:
		out.Emit(who, Stale, x.Generation())
	case failed:
		x.fail(out, Failed)
	default:
		x.release(out)
		x.releaseComplete(out)
	}
}

// Reset begins a new generation.
//
//   - Broken to each waiting party: Num is the old generation, Aux is WasReset. If an action is
//     running, early arrivals move to the new generation, and that action's Trip will be Stale.
//   - OK: Num is the new generation. If it is complete, the effects of Await follow.
func (x *Barrier) Reset(out *Out[None], who Who) {
	early := x.arrivals[:0]
	for i, a := range x.arrivals {
		if x.acting && i >= x.parties {
			early = append(early, a)
		} else {
			x.emit(out, a.who, Broken, WasReset)
		}
	}

	x.nextGeneration(early)
	out.Emit(who, OK, x.Generation())
	x.releaseComplete(out)
}

// Abandon cancels the caller's wait.
//
//   - Broken to every waiter, including the caller and early arrivals: Aux is Abandoned. This also
//     applies while the action is running.
//   - Broken to the caller alone if it arrived early: its generation has not begun.
//   - Nothing if the caller is not waiting: it has received OK or Broken.
func (x *Barrier) Abandon(out *Out[None], who Who) {
	for i, a := range x.arrivals {
		switch {
		case a.who != who:
		case x.acting && i >= x.parties:
			x.arrivals = append(x.arrivals[:i], x.arrivals[i+1:]...)
			x.emit(out, who, Broken, Abandoned)
			return
		default:
			x.fail(out, Abandoned)
			return
		}
	}
}

// Expire removes a session that has ended. If it was a party of this generation, all other waiters
// and early arrivals receive Broken with Aux Lost. Removing an early arrival has no effects.
func (x *Barrier) Expire(out *Out[None], s Session) {
	kept := x.arrivals[:0]
	party := false
	for i, a := range x.arrivals {
		if a.who.Session != s {
			kept = append(kept, a)
		} else if !x.acting || i < x.parties {
			party = true
		}
	}
	x.arrivals = kept

	if party {
		x.fail(out, Lost)
	}
}

// Destroy sends Gone to each waiter, in order, with the generation in Num. The barrier is then
// unbroken and in the next generation.
func (x *Barrier) Destroy(out *Out[None]) {
	for _, a := range x.arrivals {
		out.Emit(a.who, Gone, x.Generation())
	}
	*x = Barrier{finished: x.Generation()}
}

// Idle reports whether the barrier is unbroken and has no waiters. It may then be dropped; pass its
// Generation to NewBarrier for its successor.
func (x *Barrier) Idle() bool { return len(x.arrivals) == 0 && x.broken == 0 }

// Generation returns the number of the current generation.
func (x *Barrier) Generation() uint64 { return x.finished + 1 }

// Parties returns the number of parties of this generation, or 0 if nobody waits.
func (x *Barrier) Parties() int { return x.parties }

// Waiting returns the number of waiters, including early arrivals.
func (x *Barrier) Waiting() int { return len(x.arrivals) }

// BrokenReason returns why the barrier is broken, or 0 if it is not.
func (x *Barrier) BrokenReason() uint64 { return x.broken }

// releaseComplete releases complete generations until one needs its action run, and grants that
// action to the last party.
func (x *Barrier) releaseComplete(out *Out[None]) {
	for !x.acting && x.parties > 0 && len(x.arrivals) >= x.parties {
		if last := x.arrivals[x.parties-1]; last.action {
			x.acting = true
			x.emit(out, last.who, Granted, uint64(x.parties-1))
			return
		}
		x.release(out)
	}
}

// release sends OK to the parties and begins the next generation.
func (x *Barrier) release(out *Out[None]) {
	for i, a := range x.arrivals[:x.parties] {
		x.emit(out, a.who, OK, uint64(i))
	}
	x.nextGeneration(append(x.arrivals[:0], x.arrivals[x.parties:]...))
}

// fail breaks the barrier.
func (x *Barrier) fail(out *Out[None], why uint64) {
	for _, a := range x.arrivals {
		x.emit(out, a.who, Broken, why)
	}
	x.broken, x.acting, x.parties, x.arrivals = why, false, 0, nil
}

// nextGeneration begins a generation with the early arrivals.
func (x *Barrier) nextGeneration(early []arrival) {
	x.finished++
	x.broken, x.acting, x.arrivals = 0, false, early
	if len(early) == 0 {
		x.parties, x.arrivals = 0, early[:0]
	}
}

func (x *Barrier) emit(out *Out[None], who Who, code Code, aux uint64) {
	out.Add(Effect[None]{To: who, Code: code, Num: x.Generation(), Aux: aux})
}
