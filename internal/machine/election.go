package machine

import "slices"

// Election is a queue of candidates, each with a value; the first is the leader. The zero value is
// ready and idle.
//
//	e.Campaign(&out, next, who, "10.0.0.1:80", false) // leads, now or later
//	e.Watch(&out, other)                              // is notified of every leader
//	e.Resign(&out, next, who)                         // the next candidate leads
//
// Invariants:
//   - At most one candidate leads, under a token of its own. The function next supplies the
//     tokens, which must grow.
//   - Candidates lead in order of arrival. A session that ends loses all its candidates.
//   - Watchers are notified of each change in order, after the new leader.
//   - Each Campaign is answered exactly once with OK, Refused or Gone, unless its session ends.
//
// A leader is not notified when its session ends or the election is destroyed: its node has to
// detect that.
type Election struct {
	token      uint64      // of the leader, candidates[0]; 0: no leader
	candidates []candidate // oldest first
	watchers   []Who
}

type candidate struct {
	who   Who
	value string
}

type electionOut = Out[None]

// Campaign adds the caller as a candidate with a value. It leads at once or, unless try is set,
// waits behind the earlier candidates.
//
//   - OK, now or later: the caller leads. Aux is the token.
//   - Refused, only with try: another candidate leads, with the token Aux and the value Key.
//   - Changed to each watcher, after OK: see Watch.
func (x *Election) Campaign(out *electionOut, next func() uint64, who Who, value string, try bool) {
	if try && len(x.candidates) > 0 {
		x.emitLeader(out, who, Refused)
		return
	}

	x.candidates = append(x.candidates, candidate{who, value})
	if len(x.candidates) == 1 {
		x.electFirst(out, next)
	}
}

// Resign removes the candidate that campaigned as who, if any, without answering it. If it was the
// leader, the next candidate receives OK and the watchers Changed, as for Campaign.
func (x *Election) Resign(out *electionOut, next func() uint64, who Who) {
	i := slices.IndexFunc(x.candidates, func(c candidate) bool { return c.who == who })
	if i < 0 {
		return
	}

	x.candidates = slices.Delete(x.candidates, i, i+1)
	if i == 0 {
		x.electFirst(out, next)
	}
}

// Load answers OK with the leader's token in Aux (0: no leader) and its value in Key.
func (x *Election) Load(out *electionOut, who Who) { x.emitLeader(out, who, OK) }

// Watch subscribes the caller to changes of the leader. It answers OK with the current leader, and
// sends Changed for each change, both with the fields of Load.
func (x *Election) Watch(out *electionOut, who Who) {
	x.watchers = append(x.watchers, who)
	x.emitLeader(out, who, OK)
}

// Abandon cancels a candidate's wait, or a Watch.
//
//   - Refused: the request is cancelled, and no further effects follow.
//   - Nothing if the caller is not waiting: its OK is in flight, and it must Resign.
func (x *Election) Abandon(out *electionOut, who Who) {
	for i := 1; i < len(x.candidates); i++ {
		if x.candidates[i].who == who {
			x.candidates = slices.Delete(x.candidates, i, i+1)
			x.emitLeader(out, who, Refused)
			return
		}
	}

	if i := slices.Index(x.watchers, who); i >= 0 {
		x.watchers = slices.Delete(x.watchers, i, i+1)
		x.emitLeader(out, who, Refused)
	}
}

// Expire removes the candidates and watchers of a session that has ended, without answering them. If
// one was the leader, the next candidate receives OK and the watchers Changed, as for Campaign.
func (x *Election) Expire(out *electionOut, next func() uint64, s Session) {
	x.watchers = slices.DeleteFunc(x.watchers, func(w Who) bool { return w.Session == s })

	led := len(x.candidates) > 0 && x.candidates[0].who.Session == s
	x.candidates = slices.DeleteFunc(x.candidates, func(c candidate) bool { return c.who.Session == s })
	if led {
		x.electFirst(out, next)
	}
}

// Destroy sends Gone to each waiting candidate and then to each watcher, in order, and resets the
// election to the zero value. The leader is not notified.
func (x *Election) Destroy(out *electionOut) {
	for i, c := range x.candidates {
		if i > 0 {
			out.Emit(c.who, Gone, 0)
		}
	}
	for _, w := range x.watchers {
		out.Emit(w, Gone, 0)
	}

	*x = Election{}
}

// Idle reports whether there are no candidates and no watchers.
func (x *Election) Idle() bool { return len(x.candidates) == 0 && len(x.watchers) == 0 }

// Waiting returns the number of candidates behind the leader.
func (x *Election) Waiting() int { return max(0, len(x.candidates)-1) }

// electFirst makes the first candidate, if any, the leader and notifies the watchers.
func (x *Election) electFirst(out *electionOut, next func() uint64) {
	x.token = 0
	if len(x.candidates) > 0 {
		x.token = next()
		x.emitLeader(out, x.candidates[0].who, OK)
	}

	for _, w := range x.watchers {
		x.emitLeader(out, w, Changed)
	}
}

// emitLeader appends an effect with the leader's token and value.
func (x *Election) emitLeader(out *electionOut, who Who, code Code) {
	e := Effect[None]{To: who, Code: code, Aux: x.token}
	if x.token != 0 {
		e.Key = x.candidates[0].value
	}
	out.Add(e)
}
