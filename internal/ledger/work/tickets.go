package work

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// An attempt of an action with limits starts only with a ticket that has leave (docs/adr/limits.md). A ticket is a
// task of proto.LimitsExecutor, and has leave when the queue has leased it. Its life:
//
//  1. The sender of the attempt asks for it. It waits at the gate of its action, and takes turns by its key.
//  2. It gets leave. The ledger notifies the sender, and wakes the run if that is suspended.
//  3. The worker that gets the command claims it by its name. Without a claim it lapses after ClaimTimeout.
//  4. The worker reports the start and the end, or its session ends.
//
// A worker whose command has no such ticket asks for one that is claimed from the beginning. The worker of a
// task does steps 1 to 3 in one operation if the ticket has leave at once, and otherwise acts as its sender.

// ticketHolder is the worker to which the queue leases all tickets. No session has this ID.
const ticketHolder = machine.Session(math.MaxUint64)

// ClaimTimeout is how long a ticket keeps its leave without a claim, in ms. That is ample to wake a run and to send
// its command, also if the first node that gets the run has just died.
const ClaimTimeout = 2000

// maxReplay is the longest runlog.Ticket.Replay that counts, in ms.
const maxReplay = 10 * 60_000

// claimTimeoutOf returns the Timeout of a ticket's task: how long it keeps its leave without a claim, in ms. A run that
// is slow to replay would otherwise miss each of its turns.
func claimTimeoutOf(asked *runlog.Ticket) uint32 {
	return ClaimTimeout + 2*min(asked.Replay, maxReplay)
}

// lapseOf returns when a ticket that has leave loses it, in ms.
func lapseOf(t *task) int64 { return t.Since + int64(t.Timeout) }

// ticketLead is how long before its share of a rate is free a ticket may get leave, in ms. Its worker waits for what
// is left of that. Otherwise the share would lie idle while the run wakes and sends its command.
const ticketLead = 150

// ticket is the value of a ticket's task.
type ticket struct {
	name     string // empty once it is claimed
	run      uint64 // 0 once it is claimed
	epoch    uint32 // see runlog.Ticket
	session  machine.Session
	request  uint64 // the session's number of the ticket
	claimed  bool
	earliest int64 // with leave: when the attempt may start, in ms
}

func (k *ticket) encode() string {
	b := binenc.AppendBytes(make([]byte, 0, 64), k.name)
	b = binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(b, k.run), uint64(k.session)), k.request)
	return string(binary.AppendUvarint(binary.AppendUvarint(binenc.AppendBool(b, k.claimed), uint64(k.earliest)), uint64(k.epoch)))
}

func ticketOf(t *task) ticket {
	r := binenc.NewReader([]byte(t.Value()))
	return ticket{
		name: r.Text(), run: r.Uvarint(), session: machine.Session(r.Uvarint()), request: r.Uvarint(),
		claimed: r.Bool(), earliest: r.Int(), epoch: uint32(r.Uvarint()),
	}
}

// ticketIndex finds tickets. It follows from the tasks, and so is in no snapshot.
type ticketIndex struct {
	byName    map[string]*task
	bySession map[machine.Session]map[uint64]*task // and by request
	byRun     map[uint64][]*task                   // the lowest number is first
	unclaimed []*task                              // those that have leave, in the order in which they lapse

	runsToWake []uint64 // by this call
}

func byNumber(a, b *task) int { return cmp.Compare(a.Number, b.Number) }

func byLapse(a, b *task) int { return cmp.Or(cmp.Compare(lapseOf(a), lapseOf(b)), byNumber(a, b)) }

func insertSorted(list []*task, t *task, order func(a, b *task) int) []*task {
	i, found := slices.BinarySearchFunc(list, t, order)
	if found {
		return list
	}
	return slices.Insert(list, i, t)
}

func deleteSorted(list []*task, t *task, order func(a, b *task) int) []*task {
	switch i, found := slices.BinarySearchFunc(list, t, order); {
	case !found:
		return list
	case i == 0:
		list[0] = nil
		return list[1:]
	default:
		return slices.Delete(list, i, i+1)
	}
}

func (n *ticketIndex) add(t *task) {
	k := ticketOf(t)
	if k.name != "" {
		n.byName[k.name] = t
	}
	if k.run != 0 {
		n.byRun[k.run] = insertSorted(n.byRun[k.run], t, byNumber)
	}
	if t.State == taskqueue.Leased && !k.claimed {
		n.unclaimed = insertSorted(n.unclaimed, t, byLapse)
	}

	if n.bySession[k.session] == nil {
		n.bySession[k.session] = map[uint64]*task{}
	}
	n.bySession[k.session][k.request] = t
}

func (n *ticketIndex) remove(t *task) {
	k := ticketOf(t)
	delete(n.byName, k.name)
	n.unclaimed = deleteSorted(n.unclaimed, t, byLapse)
	if n.byRun[k.run] = deleteSorted(n.byRun[k.run], t, byNumber); len(n.byRun[k.run]) == 0 {
		delete(n.byRun, k.run)
	}
	if delete(n.bySession[k.session], k.request); len(n.bySession[k.session]) == 0 {
		delete(n.bySession, k.session)
	}
}

// indexTickets makes the executor that of the tickets.
func (x *Executor) indexTickets() {
	x.queue.UseGates()
	x.queue.SetLead(ticketLead)
	x.tickets = &ticketIndex{byName: map[string]*task{}, bySession: map[machine.Session]map[uint64]*task{}, byRun: map[uint64][]*task{}}
	x.queue.EachUnfinished(x.tickets.add)
}

// applyToTickets is Apply for the executor of the tickets.
func (x *Executor) applyToTickets(c *Call) {
	if c.Op.Verb != proto.VerbTaskOperate {
		x.invalid(c)
		return
	}

	var err error
	t := x.tickets.bySession[c.By][c.Op.B]
	switch {
	case c.Op.A == proto.LimitsDeclare:
		err = x.declareLimits(c)
	case (c.Op.A == proto.TicketAsk || c.Op.A == proto.TicketTry) && t == nil:
		err = x.askForTicket(c)
	case c.Op.A < proto.TicketStarted || c.Op.A > proto.TicketWithdrawn:
		err = machine.ErrMalformed
	case t == nil: // it has lapsed, or a worker has claimed it
	case c.Op.A == proto.TicketStarted:
		x.queue.MarkStarted(&x.out, t)
	default:
		x.wakeRunOf(c, t)
		x.endTicket(t, c.Op.A == proto.TicketFinished)
		x.queue.LeaseReady(&x.out)
	}

	x.answer(c, err)
	x.flushEffects(c)
	if c.Op.A == proto.TicketTry && err == nil {
		x.claimOrDecline(c)
	}
}

// claimOrDecline ends a proto.TicketTry. If the ticket has leave, its session has been notified of that.
func (x *Executor) claimOrDecline(c *Call) {
	t := x.tickets.bySession[c.By][c.Op.B]
	switch k := ticketOf(t); {
	case t.State != taskqueue.Leased:
		c.Ledger.Emit(machine.Who{Session: c.By}, &proto.Output{Code: machine.Message, Aux: proto.AuxTicket, Num: c.Op.B})
	case k.earliest-x.queue.Now() <= proto.MaxClaimDelay:
		k.name, k.run, k.claimed = "", 0, true
		x.tickets.remove(t)
		x.queue.ReplaceInput(t, k.encode())
		x.tickets.add(t)
	}
}

// declareLimits handles proto.LimitsDeclare.
func (x *Executor) declareLimits(c *Call) error {
	all, err := taskqueue.ParseKindGates(c.Op.Val)
	if err != nil {
		return err
	}

	for _, g := range all {
		x.queue.DeclareGate(c.By, g.Kind, g.Gate)
	}
	x.offerDeclaredKinds()
	return nil
}

// offerDeclaredKinds lets only those tickets get leave whose action has a worker that has declared its limits.
func (x *Executor) offerDeclaredKinds() {
	kinds := append(x.queue.DeclaredKinds(), proto.LimitsExecutor+"/") // no kinds would mean any
	x.queue.SetOffer(&x.out, ticketHolder, taskqueue.Offer{Kinds: kinds, Slots: math.MaxInt32})
}

// askForTicket handles proto.TicketAsk, and begins a proto.TicketTry.
func (x *Executor) askForTicket(c *Call) error {
	asked, ok := runlog.ParseTicket(c.Op.Val)
	spec := taskqueue.Spec{Kind: asked.Kind, Key: asked.Key, Idempotent: true, Timeout: claimTimeoutOf(&asked)}
	if !ok || spec.Validate() != nil || len(asked.Name) > maxKind {
		return machine.ErrMalformed
	}

	k := ticket{session: c.By, request: c.Op.B, claimed: asked.Claimed}
	if !k.claimed {
		k.name, k.run, k.epoch = asked.Name, asked.Run, asked.Epoch
	}

	t := x.tickets.byName[asked.Name]
	if c.Checks && t != nil && k.epoch != 0 && k.epoch < ticketOf(t).epoch {
		return taskqueue.ErrNoTask // a former owner of the run has asked, and would take the ticket from the present one
	}

	same := t != nil && t.Kind() == asked.Kind && t.Key() == asked.Key
	if same && (t.State == taskqueue.Leased || !k.claimed) {
		old := ticketOf(t)
		if k.earliest = old.earliest; t.State != taskqueue.Leased && strings.HasPrefix(asked.Name, proto.TaskTicketPrefix) {
			x.notifyOfLeave(c, &old) // that worker may be the one whose lease is current, and must not wait for ever
		}

		x.tickets.remove(t)
		t = x.queue.FindNumber(t.Number) // a snapshot in parts keeps the task as it was
		x.queue.ReplaceInput(t, k.encode())
		t.Timeout = max(t.Timeout, spec.Timeout)
		x.tickets.add(t)
		if t.State == taskqueue.Leased {
			x.notifyOfLeave(c, &k)
		}
		return nil
	}
	if t != nil && !k.claimed { // a deploy has changed the step
		x.wakeRunOf(c, t)
		x.endTicket(t, false)
	}

	if k.claimed && asked.Name != "" { // its leave has lapsed, and it has waited in the line once
		spec.Priority = 1
	}

	var how taskqueue.SubmitOptions
	if asked.Nested {
		how = taskqueue.SubmitOptions{Depth: 1, Awaited: true, SharesKey: asked.SharesKey}
	}
	t = &task{}
	x.queue.Submit(&x.out, c.who(), how, []taskqueue.Item[string]{{Task: t, Spec: spec, Val: k.encode()}})
	x.tickets.add(t)
	return nil
}

// giveLeave acts on the lease of a ticket.
func (x *Executor) giveLeave(c *Call, t *task) {
	k := ticketOf(t)
	k.earliest = x.queue.EarliestStart(t)
	x.queue.ReplaceInput(t, k.encode())

	if !k.claimed {
		x.tickets.unclaimed = insertSorted(x.tickets.unclaimed, t, byLapse)
	}
	if k.run != 0 {
		x.tickets.runsToWake = append(x.tickets.runsToWake, k.run)
	}
	x.notifyOfLeave(c, &k)
}

func (x *Executor) notifyOfLeave(c *Call, k *ticket) {
	delay := binary.AppendUvarint(nil, uint64(max(k.earliest-x.queue.Now(), 0)))
	c.Ledger.Emit(machine.Who{Session: k.session}, &proto.Output{Code: machine.Message, Aux: proto.AuxTicket, Num: k.request, Val: delay})
}

// endTicket ends a ticket, and leases nothing. mayHaveStarted counts only for one that is claimed and has leave.
func (x *Executor) endTicket(t *task, mayHaveStarted bool) {
	x.tickets.remove(t)
	if mayHaveStarted && t.State == taskqueue.Leased && ticketOf(t).claimed {
		x.queue.Finish(&x.out, t)
	} else {
		x.queue.Withdraw(&x.out, t)
	}
}

// wakeRunOf wakes the run of a ticket that a session is about to end, because no leave will do that any more. The
// run asks again if it still needs a ticket.
func (x *Executor) wakeRunOf(c *Call, t *task) {
	if run := ticketOf(t).run; run != 0 && c.Checks {
		x.tickets.runsToWake = append(x.tickets.runsToWake, run)
	}
}

// endTicketsOf ends the tickets of a session that has ended. Those of runs stay in their lines.
func (x *Executor) endTicketsOf(s machine.Session) {
	for _, t := range slices.SortedFunc(maps.Values(x.tickets.bySession[s]), byNumber) {
		if ticketOf(t).run == 0 {
			x.endTicket(t, true)
		}
	}
	if x.queue.EndDeclarations(s) {
		x.offerDeclaredKinds()
	}
}

// unwantedTickets returns the tickets of a run that has ended or is paused, or else those for which its last owner has
// not asked.
func (n *ticketIndex) unwantedTickets(run releasedRun) (unwanted []*task) {
	for _, t := range n.byRun[run.number] {
		if epoch := ticketOf(t).epoch; run.ended || run.paused || epoch != 0 && epoch != run.epoch {
			unwanted = append(unwanted, t)
		}
	}
	return unwanted
}

// dropTickets ends tickets of a run. Each would otherwise get leave in its turn, and hold a place until it lapses.
func (x *Executor) dropTickets(c *Call, run uint64, tickets []*task) {
	x.advance(c)
	for _, t := range tickets {
		x.endTicket(t, false)
	}

	// The owner may have had no session in which to ask for these tickets, so the run is woken to ask again.
	x.tickets.runsToWake = append(x.tickets.runsToWake, run)
	x.queue.LeaseReady(&x.out)
	x.flushEffects(c)
}

func hasLeave(t *task) bool { return t.State == taskqueue.Leased }

// hastenLapses makes those of some unclaimed tickets that have leave lapse at the next tick.
func (x *Executor) hastenLapses(tickets []*task) {
	for _, t := range tickets {
		if hasLeave(t) {
			x.tickets.remove(t)
			t = x.queue.FindNumber(t.Number) // a snapshot in parts keeps the task as it was
			t.Timeout = 1
			x.tickets.add(t)
		}
	}
}

// nextLapse returns when the first unclaimed ticket loses its leave, or 0. n may be nil.
func (n *ticketIndex) nextLapse() int64 {
	if n == nil || len(n.unclaimed) == 0 {
		return 0
	}
	return lapseOf(n.unclaimed[0])
}

// lapseTickets ends at most so many of the tickets that no worker has claimed in time, and leases nothing.
func (x *Executor) lapseTickets(most int) {
	for ; most > 0 && x.tickets.nextLapse() != 0 && x.tickets.nextLapse() <= x.queue.Now(); most-- {
		t := x.tickets.unclaimed[0]
		if run := ticketOf(t).run; run != 0 { // the run asks again if it still needs a ticket
			x.tickets.runsToWake = append(x.tickets.runsToWake, run)
		}
		x.endTicket(t, false)
	}
}

// waitingTicket returns the first ticket of a run for an action, if none of those has leave. Otherwise it returns nil.
func (x *Executor) waitingTicket(run uint64, kind string) (first *task) {
	for _, t := range x.tickets.byRun[run] {
		switch {
		case t.Kind() != kind:
		case t.State == taskqueue.Leased:
			return nil
		case first == nil:
			first = t
		}
	}
	return first
}
