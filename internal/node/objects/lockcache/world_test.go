package lockcache

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine"
)

// A world is a hub and its nodes, with the messages between them. The goroutines of the nodes run short
// programs, in which each letter is a call:
//
//	w r    lock for writing, for reading      u  unlock      d  downgrade
//	t q    the same as w and r, but only try; if refused, continue after the next u
//	c      take an item; while there is none, wait on the condition; after a timeout, look once more
//	p a    put an item and notify one goroutine; put two items and notify all
//
// Changes of the number of items travel to the hub in order with the operations. So the next holder sees
// them, and what a node had not sent when it died never happened.
type world struct {
	cfg    *config
	hub    *machine.Lock
	next   uint64
	items  int // at the hub
	nodes  []node
	writer Token // the highest token of a writer
	all    Token // the highest token of anybody
	kills  int   // events that may still happen; see config
	gives  int
	gones  int

	overtaken [8][8]int // how often the second node got a grant while the first one was waiting in the hub's queue
}

type config struct {
	programs [][]string // by node and goroutine; after a program that ends in *, each wait may be abandoned
	turn     uint8      // TurnLength
	kills    int        // how many sessions may be lost
	gives    int        // how often a node may return a grant that is not in use
	gones    int        // how often the lock may be destroyed
	back     bool       // a node whose session was lost begins again with a new one
}

type node struct {
	session machine.Session
	l       Lock
	procs   []proc
	up      []message                      // on their way to the hub
	down    []machine.Effect[machine.None] // on their way from the hub
	dead    bool                           // the session is lost
	expired bool                           // and the hub knows it

	bound     bool // the grant was recalled, or is contended
	budget    int  // then: how many goroutines may still get the lock
	afterRead bool // in the present event, a reader was the last to get the lock
}

type message struct {
	op    machine.LockOp
	items int // change of the number of items; it comes with an operation or alone
}

type proc struct {
	w         *Waiter
	pc        int
	token     Token
	mode      Mode
	cancelled bool // its wait was abandoned, which happens once
	ended     bool // the lock was lost or destroyed
}

func newWorld(c *config) *world {
	w := &world{cfg: c, hub: &machine.Lock{}, next: 10, kills: c.kills, gives: c.gives, gones: c.gones}
	for _, ps := range c.programs {
		n := node{session: machine.Session(len(w.nodes) + 1), l: Lock{TurnLength: c.turn}}
		for i := range ps {
			n.procs = append(n.procs, proc{w: &Waiter{By: i}})
		}
		w.nodes = append(w.nodes, n)
	}
	return w
}

func (w *world) program(n, p int) string { return strings.TrimSuffix(w.cfg.programs[n][p], "*") }

// clone copies the world. The state of the hub is encoded and decoded, as when another hub takes over.
func (w *world) clone() *world {
	c := *w
	hub, err := machine.ParseLock(w.hub.AppendBinary(nil))
	if err != nil {
		panic(fmt.Sprintf("%v: %+v", err, w.hub.Info()))
	}
	c.hub = hub

	c.nodes = slices.Clone(w.nodes)
	for i := range c.nodes {
		n := &c.nodes[i]
		n.up, n.down, n.procs = slices.Clone(n.up), slices.Clone(n.down), slices.Clone(n.procs)
		for j := range n.procs {
			waiter := *n.procs[j].w
			waiter.prev, waiter.next = nil, nil
			n.procs[j].w = &waiter
		}

		n.l.readers, n.l.lost = slices.Clone(n.l.readers), slices.Clone(n.l.lost)
		for _, q := range []*list{&n.l.queue, &n.l.parked} {
			old := q.first
			*q = list{}
			for ; old != nil; old = old.next {
				q.push(n.procs[old.By.(int)].w)
			}
		}
	}
	return &c
}

// An event is something that may happen next.
type event struct {
	kind string // step, abandon, up, down, kill, expire, back, give, gone
	n, p int
}

func (e event) String() string { return fmt.Sprintf("%s %d.%d", e.kind, e.n, e.p) }

func (w *world) events() []event {
	var es []event
	for i := range w.nodes {
		n := &w.nodes[i]
		if len(n.up) > 0 && !n.expired {
			es = append(es, event{"up", i, 0})
		}
		if n.dead {
			if !n.expired {
				es = append(es, event{"expire", i, 0})
			} else if w.cfg.back {
				es = append(es, event{"back", i, 0})
			}
			continue
		}

		if len(n.down) > 0 {
			es = append(es, event{"down", i, 0})
		}
		for j := range n.procs {
			p := &n.procs[j]
			switch {
			case p.ended || p.pc >= len(w.program(i, j)):
			case p.w.State == Queued || p.w.State == Parked:
				if !p.cancelled && strings.HasSuffix(w.cfg.programs[i][j], "*") {
					es = append(es, event{"abandon", i, j})
				}
			default:
				es = append(es, event{"step", i, j})
			}
		}
		if w.kills > 0 {
			es = append(es, event{"kill", i, 0})
		}
		if w.gives > 0 && n.l.grant != 0 && n.l.writer == 0 && len(n.l.readers) == 0 && n.l.queue.first == nil {
			es = append(es, event{"give", i, 0})
		}
	}
	if w.gones > 0 {
		es = append(es, event{"gone", 0, 0})
	}
	return es
}

// do performs an event. It returns an error if the lock has broken a rule.
func (w *world) do(e event) error {
	n := &w.nodes[e.n]
	n.afterRead = false
	var out Out
	var err error
	var sent machine.LockOut // by the hub
	at := machine.At{Next: func() uint64 { w.next++; return w.next }}
	who := machine.Who{Session: n.session}

	switch e.kind {
	case "step":
		err = w.step(n, e.n, e.p, &out)
	case "abandon":
		p := &n.procs[e.p]
		p.cancelled = true
		if n.l.Abandon(p.w, &out) {
			p.w.Reset()
			p.pc = skip(w.program(e.n, e.p), p.pc)
		}
	case "up":
		m := n.up[0]
		n.up = n.up[1:]
		w.items += m.items
		if m.op.Verb != 0 {
			w.hub.Do(&sent, who, at, m.op)
		}
	case "down":
		f := n.down[0]
		n.down = n.down[1:]
		switch {
		case f.Code == machine.Granted:
			n.bound, n.budget = f.Aux&machine.AuxContended != 0, max(1, int(w.cfg.turn))
		case f.Code == machine.Recall && f.Aux == 0 && f.Num == n.l.grant:
			n.bound, n.budget = true, 0
		}
		n.l.HandleEffect(f, &out)
	case "kill":
		w.kills--
		n.dead, n.down = true, nil
		n.l.LoseSession(&out)
		out.Ops = nil
	case "expire":
		n.expired, n.up = true, nil
		w.hub.Expire(&sent, at, who.Session)
	case "back":
		n.dead, n.expired, n.bound = false, false, false
		n.session += 8
		for j := range n.procs {
			n.procs[j] = proc{w: &Waiter{By: j}}
		}
	case "give":
		w.gives--
		if !n.l.ReturnIdleGrant(&out) {
			err = fmt.Errorf("an idle grant was not returned")
		}
	case "gone":
		w.gones--
		w.hub.Destroy(&sent)
	}

	for _, f := range sent.Effects {
		i := int(f.To.Session-1) % 8
		if f.To.Session != w.nodes[i].session {
			return fmt.Errorf("%v was sent to a session that is over", f)
		}
		if !w.nodes[i].dead {
			w.nodes[i].down = append(w.nodes[i].down, f)
		}
		if f.Code == machine.Granted && err == nil {
			err = w.checkOvertaking(i)
		}
	}
	w.resetOvertaken()

	if outErr := w.handleOut(e.n, &out); err == nil {
		err = outErr
	}
	return err
}

// checkOvertaking returns an error if a node gets a second grant while another one waits for its first.
func (w *world) checkOvertaking(to int) error {
	for i := range w.nodes {
		w.overtaken[to][i] = 0
	}
	for _, q := range w.hub.Info().Queue {
		i := int(q.Session-1) % 8
		if w.overtaken[i][to]++; w.overtaken[i][to] > 1 {
			return fmt.Errorf("node %d was granted the lock twice while node %d had its place", to, i)
		}
	}
	return nil
}

// resetOvertaken resets the counts of nodes that do not wait at the hub.
func (w *world) resetOvertaken() {
	var waits [8]bool
	for _, q := range w.hub.Info().Queue {
		waits[(q.Session-1)%8] = true
	}
	for i := range waits {
		if !waits[i] {
			w.overtaken[i] = [8]int{}
		}
	}
}

// skip returns the position after the next unlock.
func skip(program string, pc int) int {
	for pc < len(program) && program[pc] != 'u' {
		pc++
	}
	return pc + 1
}

// step performs the next call of a program.
func (w *world) step(n *node, i, j int, out *Out) error {
	p := &n.procs[j]
	program := w.program(i, j)
	switch c := program[p.pc]; c {
	case 'w', 'r', 't', 'q':
		m := Write
		if c == 'r' || c == 'q' {
			m = Read
		}
		if t, ok := n.l.Acquire(m); ok {
			return w.acquired(i, j, t, m)
		}
		p.w.Mode, p.w.Try = m, c == 't' || c == 'q'
		n.l.Enqueue(p.w, out)
	case 'u':
		if err := n.l.Unlock(p.token, out); err != nil {
			return err
		}
		p.token, p.mode = 0, 0
		p.pc++
	case 'd':
		p.mode = Read
		p.pc++
		return n.l.Downgrade(p.token, out)
	case 'c':
		have := w.items
		for _, m := range n.up {
			have += m.items
		}
		if have > 0 {
			n.up = append(n.up, message{items: -1})
			p.pc++
			return nil
		}
		if p.cancelled && strings.HasSuffix(w.cfg.programs[i][j], "*") {
			p.pc++ // after the timeout there is still no item
			return nil
		}
		t := p.token
		p.token, p.mode = 0, 0
		return n.l.Wait(t, 7, p.w, out)
	case 'p':
		p.pc++
		return w.put(n, 1, n.l.Notify(p.token, 7, 1, out), out)
	case 'a':
		p.pc++
		return w.put(n, 2, n.l.Notify(p.token, 7, -1, out), out)
	}
	return nil
}

// put sends a notification and the change that it announces as one message. If a node could die between them,
// the notification would be lost in any system.
func (w *world) put(n *node, items int, err error, out *Out) error {
	if err == nil {
		n.up = append(n.up, message{op: out.Ops[0], items: items})
		out.Ops = out.Ops[1:]
	}
	return err
}

// handleOut does what a node's lock wants done, and checks it.
func (w *world) handleOut(i int, out *Out) error {
	n := &w.nodes[i]
	if !n.dead {
		for _, op := range out.Ops {
			n.up = append(n.up, message{op: op})
		}
	}

	for _, t := range out.Lost {
		for j := range n.procs {
			if p := &n.procs[j]; p.token == t {
				p.token, p.mode, p.ended = 0, 0, true
				if err := n.l.Unlock(t, &Out{}); err != ErrLost { //nolint:errorlint // the very error
					return fmt.Errorf("unlocking a lost lock: %w", err)
				}
			}
		}
	}

	for _, x := range out.Notify {
		j := x.By.(int)
		p := &n.procs[j]
		s, t, m, notified := x.State, x.Token, x.Mode, x.Notified
		parked := x.waited
		x.Reset()
		switch s {
		case Held:
			if parked {
				p.pc-- // the program looks for an item again
				if notified {
					p.cancelled = false
				}
			}
			if err := w.acquired(i, j, t, m); err != nil {
				return err
			}
		case Refused:
			p.pc = skip(w.program(i, j), p.pc)
		case Lost, Destroyed:
			p.ended = true
		default:
			return fmt.Errorf("notified with state %d", s)
		}
	}
	return nil
}

// acquired checks mutual exclusion and tokens.
func (w *world) acquired(i, j int, t Token, m Mode) error {
	n := &w.nodes[i]
	p := &n.procs[j]
	p.token, p.mode = t, m
	p.pc++

	if n.bound && !(n.afterRead && m == Read) {
		if n.budget--; n.budget < 0 {
			return fmt.Errorf("%d.%d gets the lock for %v although it was recalled", i, j, m)
		}
	}
	n.afterRead = m == Read

	if w.destroyed(t) {
		return nil
	}
	for a := range w.nodes {
		for b := range w.nodes[a].procs {
			o := w.nodes[a].procs[b]
			if o.token != 0 && o.token != t && !w.destroyed(o.token) && (o.mode == Write || m == Write) {
				return fmt.Errorf("%d.%d holds the lock for %v under %d, and %d.%d gets it for %v under %d", a, b, o.mode, o.token, i, j, m, t)
			}
		}
	}

	if t <= w.writer || m == Write && t <= w.all {
		return fmt.Errorf("token %d after %d, %d", t, w.writer, w.all)
	}
	if w.all = max(w.all, t); m == Write {
		w.writer = t
	}
	return nil
}

// destroyed reports whether the lock that is held under t was destroyed. Its holder may not know it yet.
func (w *world) destroyed(t Token) bool {
	return w.cfg.gones > w.gones && !slices.ContainsFunc(w.hub.Info().Holders, func(h machine.Holder) bool { return h.Token == t.Grant() })
}

// settled returns an error if a world that has come to rest has left something undone.
func (w *world) settled() error {
	for i := range w.nodes {
		n := &w.nodes[i]
		if n.dead {
			continue
		}
		for j := range n.procs {
			p := &n.procs[j]
			switch {
			case p.ended || p.pc >= len(w.program(i, j)):
			case p.w.State == Parked && (w.items <= 0 || w.cfg.gones > w.gones): // items are lost with a destroyed lock
			default:
				return fmt.Errorf("%d.%d is stuck at %q %d, state %d, %d items", i, j, w.program(i, j), p.pc, p.w.State, w.items)
			}
		}
		if n.l.requested || n.l.withdrawn || n.l.queue.first != nil {
			return fmt.Errorf("node %d waits for an answer: %+v", i, n.l)
		}
	}

	in := w.hub.Info()
	if len(in.Queue) > 0 {
		return fmt.Errorf("the hub has a queue: %+v", in)
	}
	for _, h := range in.Holders {
		if n := &w.nodes[(h.Session-1)%8]; n.dead || n.session != h.Session || n.l.grant != h.Token || n.l.mode != h.Mode {
			return fmt.Errorf("the hub has the holder %+v", h)
		}
	}
	for _, x := range in.Waiters {
		if x.Notified {
			return fmt.Errorf("notified, but did not run: %+v", x)
		}
	}
	return nil
}

// key returns the state of the world as a string. Worlds that behave in the same way have the same key: it
// has the ranks of the tokens that are in use, instead of the tokens.
func (w *world) key() string {
	var live []uint64
	in := w.hub.Info()
	for _, h := range in.Holders {
		live = append(live, h.Token)
	}
	for i := range w.nodes {
		n := &w.nodes[i]
		live = append(live, n.l.grant)
		for _, m := range n.up {
			live = append(live, m.op.Token)
		}
		for _, e := range n.down {
			if e.Code == machine.Granted || e.Code == machine.Recall {
				live = append(live, e.Num)
			}
		}
	}
	slices.Sort(live)
	live = slices.Compact(live)

	b := make([]byte, 0, 256)
	num := func(v uint64) { b = binary.AppendUvarint(b, v) }
	token := func(v uint64) {
		r, ok := slices.BinarySearch(live, v)
		if !ok {
			r = 255
		}
		num(uint64(r))
	}
	flag := func(vs ...bool) {
		var f uint64
		for i, v := range vs {
			if v {
				f |= 1 << i
			}
		}
		num(f)
	}

	num(uint64(w.items + 20))
	num(uint64(w.kills | w.gives<<2 | w.gones<<4))
	num(uint64(len(in.Holders)))
	for _, h := range in.Holders {
		num(uint64(h.Session))
		token(h.Token)
		num(uint64(h.Mode))
		flag(h.Recalled, h.Asked)
	}
	num(uint64(len(in.Queue)))
	for _, q := range in.Queue {
		num(uint64(q.Session))
		num(uint64(q.Mode))
		flag(q.Try)
	}
	num(uint64(len(in.Waiters)))
	for _, x := range in.Waiters {
		num(uint64(x.Session))
		num(x.Ticket)
		flag(x.Notified)
	}
	for i := range w.nodes {
		n := &w.nodes[i]
		flag(n.dead, n.expired, n.l.recalled, n.l.requested, n.l.withdrawn, n.l.writer != 0)
		if n.expired {
			continue
		}
		token(n.l.grant)
		num(uint64(n.l.mode))
		num(uint64(n.l.turnLeft))
		num(uint64(len(n.l.readers)))
		num(uint64(n.l.lastTicket))
		for _, q := range []*list{&n.l.queue, &n.l.parked} {
			for x := q.first; x != nil; x = x.next {
				num(uint64(x.By.(int)) + 1)
			}
			num(0)
		}
		for j := range n.procs {
			p := &n.procs[j]
			num(uint64(p.pc))
			num(uint64(p.mode))
			num(uint64(p.w.State)<<2 | uint64(p.w.Mode))
			flag(p.cancelled, p.ended, p.token != 0, p.w.Try, p.w.Notified, p.w.waited, p.w.cancelled)
			num(p.w.ticket)
		}
		num(uint64(len(n.up)))
		for _, m := range n.up {
			num(uint64(m.op.Verb)<<4 | uint64(m.op.Mode)<<1)
			flag(m.op.Try)
			num(uint64(m.items + 5))
			token(m.op.Token)
			num(m.op.Ticket)
		}
		num(uint64(len(n.down)))
		for _, e := range n.down {
			num(uint64(e.Code))
			num(e.Aux)
			if e.Code == machine.Granted || e.Code == machine.Recall {
				token(e.Num)
			} else if e.Code != machine.Stale {
				num(e.Num)
			}
		}
	}
	return string(b)
}
