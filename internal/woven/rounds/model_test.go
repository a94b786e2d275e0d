package rounds

// This file models a run with one shared object around the real State. A message reaches the hub
// when it is sent, and waits for its receivers: a delay on the way to the hub gives no other order.

import "slices"

const (
	theObject     = 7
	mostProcesses = 3
)

// An omission is a part of the protocol that the model leaves out.
type omission string

const (
	noFirstCommit  omission = "the commit before falling quiet"
	noOwnCommit    omission = "saying quiet behind the goroutines of the commit"
	noSilence      omission = "sending no commit while quiet"
	noWaiting      omission = "waiting until the members are quiet"
	noSync         omission = "waiting for the hub's answer"
	noKeptChanges  omission = "keeping objects with changes"
	noKeptClosures omission = "keeping goroutines that may start again"
	noFullReport   omission = "reporting in a full commit"
	noVotes        omission = "heeding the members' reports"
	noCallOff      omission = "calling a round off"
)

// changes is the content of a commit.
type changes struct {
	cell     bool   // the cell was written
	object   bool   // the object was written
	valueTo  uint32 // the object goes to this process over a channel without a buffer
	startIn  uint32 // a goroutine with the object goes to this process
	finished bool   // the guest has finished
}

type messageKind byte

const (
	commitMessage messageKind = iota
	startMessage
	syncMessage
	joinedMessage
	leftMessage
	snapshotMessage
)

type message struct {
	kind    messageKind
	process uint32
	round   uint64
	changes
	inCell, freed bool
	steps         []Step
}

type process struct {
	State
	alive, joining bool
	inbox          []message

	holds  bool // a goroutine points to the object
	inCell bool // this copy of a variable, or of a channel's buffer, points to it
	guest  bool // a goroutine that came with it has not finished
	freed  bool

	draft  changes
	queued []Step
}

// A world is copied for each move. Its slices are only appended to, by extend.
type world struct {
	omitted   omission
	processes [mostProcesses + 1]process // by number
	guestIn   uint32                     // the hub's record of the goroutine

	actions, mishaps, rounds int // how many may still happen
	mustFree                 bool
	violation                string
}

func extend[T any](list []T, x T) []T { return append(slices.Clip(list), x) }

func (w *world) post(to uint32, m message) {
	if p := &w.processes[to]; p.alive {
		p.inbox = extend(p.inbox, m)
	}
}

func (w *world) start(in uint32) {
	if w.guestIn = in; in == home || !w.processes[in].alive {
		w.guestIn, in = 0, home
	}
	w.post(in, message{kind: startMessage})
}

// some reports whether a live process meets a condition.
func (w *world) some(meets func(*process) bool) bool {
	for i := range w.processes {
		if p := &w.processes[i]; p.alive && meets(p) {
			return true
		}
	}
	return false
}

func (p *process) reaches() bool {
	return p.holds || p.inCell || p.draft.valueTo != 0 || p.draft.startIn != 0
}

func (m message) namesObject() bool {
	return m.kind == startMessage || m.inCell || m.object || m.valueTo != 0
}

// An actor is a process in its world. It implements Process.
type actor struct {
	*process
	world *world
}

func (a actor) omits(o omission) bool { return a.world.omitted == o }

func (a actor) broadcast(m message) {
	m.process = a.Self
	for to := range uint32(len(a.world.processes)) {
		inSnapshot := a.world.processes[to].joining && a.Self == home
		if to != a.Self && !inSnapshot {
			a.world.post(to, m)
		}
	}
}

func (a actor) commit() {
	body := changes{cell: a.draft.cell, object: a.draft.object, valueTo: a.draft.valueTo}
	if body != (changes{}) || len(a.queued) > 0 {
		a.broadcast(message{changes: body, inCell: body.cell && a.inCell, steps: a.queued})
	}
	if a.draft.finished {
		a.world.guestIn = 0
	}
	if a.draft.startIn != 0 {
		a.world.start(a.draft.startIn)
	}
	a.draft, a.queued = changes{}, nil
}

func (a actor) Commit() {
	if !a.omits(noFirstCommit) && !a.omits(noOwnCommit) {
		a.commit()
	}
}

func (a actor) Send(step Step) {
	if a.omits(noOwnCommit) {
		a.Queue(step)
		a.commit()
		return
	}
	a.broadcast(message{steps: []Step{step}})
}

func (a actor) Queue(step Step) {
	if step.Kind == Report && a.omits(noVotes) {
		step.List = []uint64{theObject}
	}
	if step.Kind == Report && a.omits(noFullReport) {
		a.Send(step)
		return
	}
	a.queued = extend(a.queued, step)
}

func (a actor) Sync(round uint64) {
	if a.omits(noSync) {
		a.Synced(round)
		return
	}
	a.world.post(home, message{kind: syncMessage, round: round})
}

func (a actor) Survey() []uint64 {
	if a.freed || a.reaches() || a.draft.object && !a.omits(noKeptChanges) || a.guest && !a.omits(noKeptClosures) {
		return nil
	}
	return []uint64{theObject}
}

func (a actor) Free(objects []uint64) {
	if len(objects) == 0 {
		return
	}
	if a.freed || a.reaches() || a.draft.object {
		a.world.violation = "the object is freed twice, or while it is in use"
	}
	a.freed = true
}

func (a actor) receive() {
	m := a.inbox[0]
	if a.inbox = a.inbox[1:]; a.freed && m.namesObject() {
		a.world.violation = "a message names the freed object"
	}

	switch m.kind {
	case commitMessage:
		if a.holds = a.holds || m.valueTo == a.Self; m.cell {
			a.inCell = m.inCell
		}
		for _, step := range m.steps {
			a.Receive(a, m.process, step)
		}
	case startMessage:
		a.holds, a.guest = true, a.Self != home
	case syncMessage:
		a.Synced(m.round)
	case snapshotMessage:
		a.inCell, a.freed = m.inCell, m.freed
	case joinedMessage, leftMessage:
		a.changeMembership(m.process, m.kind == joinedMessage)
	}
}

func (a actor) changeMembership(number uint32, joined bool) {
	if a.Resting() || !a.omits(noCallOff) {
		a.SetMember(a, number, joined)
	}
	if p := &a.world.processes[number]; joined && p.alive {
		a.commit()
		p.joining, p.inbox = false, append([]message{{kind: snapshotMessage, inCell: a.inCell, freed: a.freed}}, p.inbox...)
	}
}

func (a actor) begin() {
	if !a.Requested {
		a.world.rounds--
	}
	a.world.mustFree = a.world.guestIn == 0 && !a.world.some(func(p *process) bool {
		return p.reaches() || slices.ContainsFunc(p.inbox, message.namesObject)
	})
	a.Begin()
	a.FallQuiet(a)
}

// An offer takes a move, and whether it is possible.
type offer func(name string, possible bool, move func(actor))

// offerDuties offers the moves that the runtime makes sooner or later.
func (a actor) offerDuties(try offer) {
	try("receives", len(a.inbox) > 0, actor.receive)
	try("commits", (a.draft != changes{} || len(a.queued) > 0) && (!a.Quiet() || a.omits(noSilence)), actor.commit)
	try("begins", a.Self == home && a.Resting() && (a.Requested || a.world.rounds > 0), actor.begin)
	try("falls quiet", a.phase == mustFallQuiet, func(a actor) { a.FallQuiet(a) })

	early := a.omits(noWaiting) && a.Quiet() && a.Self != home
	try("reports", a.MayReport() || early, func(a actor) { a.Report(a) })
}

// offerActions offers the moves of the program.
func (a actor) offerActions(try offer) {
	try("drops", a.holds, func(a actor) { a.holds = false })
	try("finishes", a.guest, func(a actor) { a.guest, a.draft.finished = false, true })

	act := func(name string, possible bool, move func(actor)) {
		if possible && a.world.actions > 0 {
			try(name, true, func(a actor) { a.world.actions--; move(a) })
		}
	}
	hasToken := !slices.ContainsFunc(a.inbox, func(m message) bool { return m.cell }) &&
		!a.world.some(func(p *process) bool { return p != a.process && p.draft.cell })
	act("writes", a.holds, func(a actor) { a.draft.object = true })
	act("stores", hasToken && a.holds && !a.inCell, func(a actor) { a.inCell, a.draft.cell = true, true })
	act("loads", a.inCell && !a.holds, func(a actor) { a.holds = true })
	act("takes", hasToken && a.inCell, func(a actor) { a.holds, a.inCell, a.draft.cell = true, false, true })

	noGuest := a.world.guestIn == 0 && !a.world.some(func(p *process) bool { return p.draft.startIn != 0 })
	for to := uint32(home); to <= mostProcesses; to++ {
		if other := &a.world.processes[to]; a.holds && to != a.Self && other.Self != 0 && !other.joining {
			act("sends", a.draft.valueTo == 0, func(a actor) { a.draft.valueTo = to })
			act("starts a goroutine", noGuest, func(a actor) { a.draft.startIn = to })
		}
	}
}

func (a actor) offerMishaps(number uint32, try offer) {
	try("joins", a.Self == 0, func(a actor) {
		a.world.mishaps--
		a.Self, a.alive, a.joining = number, true, true
		a.world.post(home, message{kind: joinedMessage, process: number})
	})
	try("dies", a.alive && number != home, func(a actor) {
		a.world.mishaps--
		*a.process = process{State: State{Self: number}}
		if a.world.post(home, message{kind: leftMessage, process: number}); a.world.guestIn == number {
			a.world.start(home)
		}
	})
}

// A key is the encoding of a world.
type key []byte

func (k *key) flags(flags ...bool) {
	var bits byte
	for i, set := range flags {
		if set {
			bits |= 1 << i
		}
	}
	*k = append(*k, bits)
}

func (k *key) list(list []uint64) {
	for _, n := range list {
		*k = append(*k, byte(n))
	}
	*k = append(*k, 0)
}

func (k *key) commit(c changes, steps []Step) {
	k.flags(c.cell, c.object, c.finished)
	*k = append(*k, byte(c.valueTo), byte(c.startIn), byte(len(steps)))
	for _, step := range steps {
		*k = append(*k, byte(step.Kind), byte(step.Round))
		k.list(step.List)
	}
}

func (k *key) world(w *world) {
	*k = append((*k)[:0], byte(w.guestIn), byte(w.actions), byte(w.mishaps), byte(w.rounds))
	k.flags(w.mustFree)
	for i := home; i <= mostProcesses; i++ {
		p := &w.processes[i]
		*k = append(*k, byte(p.Self), byte(p.phase), byte(p.round), byte(p.reports), byte(len(p.inbox)))
		k.flags(p.Requested, p.alive, p.joining, p.holds, p.inCell, p.guest, p.freed)
		k.list(p.awaited)
		k.list(p.members)
		k.list(p.garbage)
		k.commit(p.draft, p.queued)
		for _, m := range p.inbox {
			*k = append(*k, byte(m.kind), byte(m.process), byte(m.round))
			k.flags(m.inCell, m.freed)
			k.commit(m.changes, m.steps)
		}
	}
}
