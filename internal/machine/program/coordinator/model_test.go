package coordinator

import (
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// The model has processes that share one channel with room for one value. Its state is the number
// of operations so far: odd means full. Each process has one goroutine for each letter of its
// program, which sends (s), receives (r) or only looks (l).
//
// The test visits every order of steps, deliveries in both directions, joins and deaths, and
// passes the machine through its snapshot at each of its steps. It checks:
//   - Safety: a writer is alone, and every holder has the latest state.
//   - No lost wake-up: when nothing more can happen, no goroutine could go on.
//   - The machine reports a deadlock then, and never before.
type scenario struct {
	programs []string // by process
	maker    uint32   // of the channel
	late     int      // processes that join at any moment
	deaths   int
	unasked  int  // times that a writer may release without a Recall
	stuck    bool // processes send Stuck
}

func TestModel(t *testing.T) {
	scenarios := []scenario{
		{programs: []string{"ssl", "rrl"}, maker: 1, unasked: 1},
		{programs: []string{"sr", "srl"}, maker: 2, deaths: 1},
		{programs: []string{"l", "s", "r"}, maker: 2, deaths: 2},
		{programs: []string{"s", "r", "l"}, maker: 1, late: 2, deaths: 1},
		{programs: []string{"", "ls", "ls"}, maker: 1, deaths: 1},
		{programs: []string{"r", "s", "l"}, maker: 2, late: 1, deaths: 1, unasked: 1},
		{programs: []string{"s", "rr"}, maker: 1, late: 1, deaths: 1, stuck: true},
	}
	firstLong := len(scenarios)
	scenarios = append(scenarios,
		scenario{programs: []string{"sl", "rl", "sr"}, maker: 2, deaths: 1, unasked: 1},
		scenario{programs: []string{"s", "r", "l", "s"}, maker: 2, late: 1, deaths: 1},
		scenario{programs: []string{"s", "r", "r"}, maker: 1, deaths: 1, stuck: true},
	)
	for i, s := range scenarios {
		t.Run(strings.Join(s.programs, "-"), func(t *testing.T) {
			if i >= firstLong {
				testkit.Long(t, "it explores many more states")
			}
			e := &explorer{scenario: s, t: t, seed: maphash.MakeSeed(), visited: map[uint64]bool{}}
			e.key.Object = protocol.ID(s.maker, 1)
			e.visit(e.initial())
			t.Logf("%d states", len(e.visited))
		})
	}
}

// world is one state of the model. It is a value: a copy shares nothing.
type world struct {
	machine         string
	peers           [5]peer // by number
	joined          uint32
	truth           byte // the channel's state
	committed       byte // the last state that the hub has seen
	deaths, unasked int
	ended           bool
}

// peer is a process as package protocol describes it.
type peer struct {
	alive, ready       bool
	todo               string
	up, down           string // frames under way
	state              byte
	dirty              bool
	reads, writes      bool
	wanted, recalled   protocol.Needs // in wanted, Always is the Want to read
	recalledWrite      bool
	invalidated        bool
	received, reported uint64
}

type explorer struct {
	scenario
	t       *testing.T
	key     protocol.Key
	seed    maphash.Seed
	visited map[uint64]bool
	trace   []step
}

type step struct {
	process uint32
	name    string
}

func needsOf(operation rune) protocol.Needs {
	return [...]protocol.Needs{protocol.CanSend, protocol.CanReceive, protocol.Always}[strings.IndexRune("srl", operation)]
}

func meetsOf(state byte) protocol.Needs {
	return protocol.Always | [...]protocol.Needs{protocol.CanSend, protocol.CanReceive}[state%2]
}

func (e *explorer) require(ok bool, fault string) {
	if !ok {
		e.t.Fatalf("%s after %v", fault, e.trace)
	}
}

func (e *explorer) initial() world {
	w := world{machine: string(New(nil).AppendBinary(nil)), deaths: e.deaths, unasked: e.unasked}
	for range len(e.programs) - e.late {
		e.join(&w)
		for n := uint32(1); n <= w.joined; n++ {
			for w.peers[n].down != "" {
				e.receive(&w.peers[n], n)
			}
			for w.peers[n].up != "" {
				e.arrive(&w, n)
			}
		}
	}
	w.peers[e.maker].reads, w.peers[e.maker].writes = true, true
	return w
}

func (e *explorer) visit(w world) {
	hash := maphash.Comparable(e.seed, w)
	if e.visited[hash] {
		return
	}
	e.visited[hash] = true
	e.checkSafety(&w)
	if w.ended {
		e.checkBlocked(&w)
		return
	}

	progress := false
	for n := uint32(1); n <= w.joined; n++ {
		if w.peers[n].alive {
			progress = e.requiredSteps(w, n) || progress
			e.optionalSteps(w, n)
		}
	}
	if int(w.joined) < len(e.programs) {
		e.try(w, w.joined+1, "joins", func(w *world, _ *peer) { e.join(w) })
	}
	if !progress {
		e.checkBlocked(&w)
		e.require(!e.stuck, "a deadlock was not reported")
	}
}

func (e *explorer) try(w world, n uint32, name string, change func(*world, *peer)) {
	e.trace = append(e.trace, step{n, name})
	change(&w, &w.peers[n])
	e.visit(w)
	e.trace = e.trace[:len(e.trace)-1]
}

// requiredSteps tries the steps that happen sooner or later, and reports whether there are any.
func (e *explorer) requiredSteps(w world, n uint32) (progress bool) {
	when := func(enabled bool, name string, change func(*world, *peer)) {
		if enabled {
			progress = true
			e.try(w, n, name, change)
		}
	}

	p := w.peers[n]
	canRun := false
	for i, operation := range p.todo {
		needs := needsOf(operation)
		holds := p.writes || p.reads && needs == protocol.Always
		runs := holds && needs&meetsOf(p.state) != 0
		canRun = canRun || runs
		when(runs, "runs "+p.todo[i:i+1], func(w *world, p *peer) {
			p.todo = p.todo[:i] + p.todo[i+1:]
			if needs != protocol.Always {
				w.truth++
				p.state, p.dirty = w.truth, true
			}
		})
		when(p.ready && !holds && p.wanted&needs == 0, "wants "+p.todo[i:i+1], func(_ *world, p *peer) {
			p.wanted |= needs
			p.send(protocol.Message{Kind: protocol.Want, Key: e.key, Write: needs != protocol.Always, Needs: needs})
		})
	}

	// A process uses a token before it gives it back, or the token could circle for ever.
	when(!canRun && (p.invalidated || p.recalled&meetsOf(p.state) != 0), "releases", func(_ *world, p *peer) { e.release(p) })
	when(e.stuck && p.ready && !progress && p.reported != p.received, "is stuck", func(_ *world, p *peer) {
		p.reported = p.received
		p.send(protocol.Message{Kind: protocol.Stuck, Count: p.received})
	})
	when(p.down != "", "receives", func(_ *world, p *peer) { e.receive(p, n) })
	when(p.up != "", "is heard", func(w *world, _ *peer) { e.arrive(w, n) })
	return progress
}

func (e *explorer) optionalSteps(w world, n uint32) {
	if w.unasked > 0 && w.peers[n].writes {
		e.try(w, n, "releases unasked", func(w *world, p *peer) { w.unasked--; e.release(p) })
	}
	if w.deaths > 0 && n != protocol.Home {
		e.try(w, n, "dies", func(w *world, p *peer) {
			if p.state > w.committed {
				w.truth = w.committed
			}
			w.deaths--
			*p = peer{}
			e.atHub(w, func(m *Machine) { m.Lose(n) })
		})
	}
}

func (e *explorer) atHub(w *world, change func(*Machine)) {
	m, err := Restore([]byte(w.machine), func(to uint32, frame []byte, _ bool) {
		e.require(w.peers[to].alive, "a message to a lost process")
		w.peers[to].down += string(frame)
	})
	e.require(err == nil, "the snapshot is refused")
	change(m)

	if !e.stuck { // the counts would only tell equal states apart
		for _, p := range m.processes {
			p.sent = 0
		}
	}
	w.machine, w.ended = string(m.AppendBinary(nil)), m.Ended()
	e.require(!w.ended || strings.Contains(m.text, "deadlock"), m.text)
}

func (e *explorer) join(w *world) {
	w.joined++
	w.peers[w.joined] = peer{alive: true, todo: e.programs[w.joined-1]}
	e.atHub(w, func(m *Machine) { m.Join() })
}

func (e *explorer) arrive(w *world, n uint32) {
	message := e.pop(&w.peers[n].up)
	if message.Kind == protocol.Commit && len(message.Body) > 0 {
		w.committed = message.Body[0]
	}
	e.atHub(w, func(m *Machine) { m.Receive(n, message.Append(nil)) })
}

func (e *explorer) receive(p *peer, n uint32) {
	message := e.pop(&p.down)
	if e.stuck {
		p.received++
	}
	e.require(p.ready != slices.Contains([]protocol.Kind{protocol.Welcome, protocol.Greeting}, message.Kind), "Welcome and Snapshot are not first")

	switch message.Kind {
	case protocol.Welcome:
		p.ready = n == protocol.Home
	case protocol.Joined:
		if n == protocol.Home {
			p.commit()
			p.send(protocol.Message{Kind: protocol.Greeting, Process: message.Process, Body: []byte{p.state}})
		}
	case protocol.Greeting:
		p.ready, p.state = true, message.Body[0]
	case protocol.Commit:
		e.require(message.Body[0] > p.state, "a commit came twice or out of order")
		p.state = message.Body[0]
	case protocol.Grant:
		e.require(p.wanted != 0 && !p.writes && !p.invalidated, "an unexpected Grant")
		p.reads, p.writes = true, message.Write
		if p.wanted &^= protocol.Always; p.writes {
			p.wanted = 0
		}
	case protocol.Recall:
		if p.writes {
			p.recalled |= message.Needs
			p.recalledWrite = p.recalledWrite || message.Write
		}
	case protocol.Invalidate:
		e.require(p.reads && !p.writes && !p.invalidated, "an unexpected Invalidate")
		p.invalidated = true
	default:
		e.require(message.Kind == protocol.Left, fmt.Sprint("a message of kind ", message.Kind))
	}
}

func (e *explorer) release(p *peer) {
	keep := p.writes && !p.recalledWrite
	p.commit(protocol.Release{Key: e.key, KeepRead: keep, Meets: meetsOf(p.state)})
	p.reads, p.writes, p.invalidated, p.recalled, p.recalledWrite = keep, false, false, 0, false
}

func (p *peer) commit(releases ...protocol.Release) {
	message := protocol.Message{Kind: protocol.Commit, Releases: releases}
	if p.dirty {
		message.Body = []byte{p.state}
	}
	if p.dirty || len(releases) > 0 {
		p.send(message)
	}
	p.dirty = false
}

func (p *peer) send(message protocol.Message) { p.up += string(message.Append(nil)) }

func (e *explorer) pop(frames *string) (message protocol.Message) {
	data := []byte(*frames)
	size := protocol.FrameSize(data)
	e.require(message.Parse(data[:size]), "a malformed frame")
	*frames = (*frames)[size:]
	return message
}

func (e *explorer) checkSafety(w *world) {
	holders, written := 0, false
	for _, p := range w.peers {
		if p.reads {
			holders++
			written = written || p.writes
			e.require(p.state == w.truth, "a holder has an old state")
		}
	}
	e.require(!written || holders == 1, "a writer is not alone")
}

func (e *explorer) checkBlocked(w *world) {
	for _, p := range w.peers {
		for _, operation := range p.todo {
			e.require(needsOf(operation)&meetsOf(w.truth) == 0, "a goroutine that could go on is never woken")
		}
	}
}
