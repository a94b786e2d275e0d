package fsm

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/test/testkit"
)

// flowWorld is a writer whose sessions acknowledge only when a test says so. The standby gets what the log would store.
type flowWorld struct {
	t *testing.T
	*world
	standby *State
	now     int64
	lastOp  map[machine.Session]uint64
	unread  map[machine.Session][]proto.Output // sent, and not acknowledged
	acked   map[machine.Session]uint64
	evicted []string
}

func newFlowWorld(t *testing.T, level proto.Level, sessions ...machine.Session) *flowWorld {
	w := &flowWorld{t: t, world: newWorld(), standby: New(Config{}), now: 1,
		lastOp: map[machine.Session]uint64{}, unread: map[machine.Session][]proto.Output{}, acked: map[machine.Session]uint64{}}
	w.cfg.SessionEvicted = func(_ machine.Session, node, reason string) { w.evicted = append(w.evicted, node+": "+reason) }
	w.submit(proto.AppendCluster(nil, level, 0))
	for _, s := range sessions {
		w.submit(opening(s))
	}
	return w
}

// submit does what a replica does with an entry, and then with the operations that were held back.
func (w *flowWorld) submit(e []byte) {
	for entries := [][]byte{e}; len(entries) > 0; entries = w.Resume() {
		for _, e := range entries {
			w.standby.Apply(w.now, e[:w.Admit(w.now, e)])
		}
		w.cut()
		w.Prepare()
	}
	for s := range w.sent {
		outputs, _ := w.told(w.t, s)
		w.unread[s] = append(w.unread[s], outputs...)
	}
}

func (w *flowWorld) do(s machine.Session, ops ...proto.Op) {
	first := w.lastOp[s] + 1
	w.lastOp[s] += uint64(len(ops))
	w.submit(entry(s, first, w.acked[s], ops...))
}

// read acknowledges at most so many outputs, and returns them.
func (w *flowWorld) read(s machine.Session, most int) []proto.Output {
	n := min(most, len(w.unread[s]))
	outputs := w.unread[s][:n]
	w.unread[s] = w.unread[s][n:]
	w.acked[s] += uint64(n)
	w.do(s)
	return outputs
}

func (w *flowWorld) open(s machine.Session, handle uint64, kind proto.Kind, name string) {
	w.do(s, proto.Op{Verb: proto.VerbOpen, Handle: handle, A: uint64(kind), Key: []byte(name)})
}

func (w *flowWorld) enqueue(s machine.Session, handle uint64, spec taskqueue.Spec, count, size int) {
	spec.Idempotent = true
	for range count {
		spec.ID = fmt.Sprint(spec.Kind, "-", w.lastOp[s])
		w.do(s, proto.Op{Verb: proto.VerbTaskSubmit, Handle: handle, Val: taskqueue.AppendSpec(nil, &spec, nil, make([]byte, size))})
	}
}

// restoreStandby replaces the standby by one that has loaded a snapshot of the writer.
func (w *flowWorld) restoreStandby() {
	w.t.Helper()
	if err := w.standby.Restore(w.slices(1 << 20)); err != nil {
		w.t.Fatal(err)
	}
}

// checkStandby compares the unacknowledged outputs of a session at both replicas.
func (w *flowWorld) checkStandby(s machine.Session) {
	w.t.Helper()
	checksum := func(o *outbox) (sum uint32) {
		for _, c := range o.chunks {
			sum = crc32.Update(sum, crc32.IEEETable, c.bytes)
		}
		return crc32.Update(sum, crc32.IEEETable, o.cur.bytes)
	}

	a, b := &w.sessions[s].out, &w.standby.sessions[s].out
	if a.size != b.size || a.last != b.last || checksum(a) != checksum(b) {
		w.t.Fatalf("the writer has %d bytes up to output %d, the standby %d up to %d", a.size, a.last, b.size, b.last)
	}
}

func grantsIn(t *testing.T, outputs []proto.Output) (grants []taskqueue.Grant) {
	t.Helper()
	for _, o := range outputs {
		if o.Req == 0 && o.Code == machine.Message && taskqueue.Code(o.Aux) == taskqueue.StartTask {
			g, err := taskqueue.ParseGrant(o.Num, o.Val)
			if err != nil {
				t.Fatal(err)
			}
			grants = append(grants, g)
		}
	}
	return grants
}

func TestLeases_WaitForRoomHoweverTheyArise(t *testing.T) {
	const front, worker, former = 7, 8, 9
	const count, size = 300, 30 << 10 // more than two windows
	work := proto.Op{Verb: proto.VerbWorkerOffer, Handle: 1, Val: offer(10_000)}

	for name, release := range map[string]func(w *flowWorld){
		"a worker starts": func(w *flowWorld) {
			w.enqueue(front, 1, taskqueue.Spec{Kind: "k"}, count, size)
			w.do(worker, work)
		},
		"tasks arrive": func(w *flowWorld) {
			w.do(worker, work)
			w.enqueue(front, 1, taskqueue.Spec{Kind: "k"}, count, size)
		},
		"timers fire together": func(w *flowWorld) {
			w.do(worker, work)
			w.enqueue(front, 1, taskqueue.Spec{Kind: "k", NotBefore: 1000}, count, size)
			w.now += 2000
			w.submit(nil)
		},
		"another worker is lost": func(w *flowWorld) {
			w.enqueue(front, 1, taskqueue.Spec{Kind: "k"}, count, size)
			w.do(former, work)
			for len(w.read(former, count)) > 0 {
			}
			w.do(worker, work)
			w.submit(proto.AppendEntry(nil, &proto.Entry{Type: proto.EntryExpire, Session: former}))
		},
	} {
		for _, executor := range []string{"render", proto.RunsExecutor} {
			t.Run(name+"/"+executor, func(t *testing.T) {
				random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
				w := newFlowWorld(t, proto.LevelChecks, front, worker, former)
				for _, s := range []machine.Session{front, worker, former} {
					w.open(s, 1, proto.KindExecutor, executor)
				}
				release(w)

				// Acknowledgements end within chunks, and those differ between the replicas.
				leased := map[string]bool{}
				for reads := 0; len(w.unread[worker]) > 0; reads++ {
					if kept := w.sessions[worker].out.size; kept > leaseWindow+2*size {
						t.Fatalf("%d bytes are unacknowledged", kept)
					}
					if reads == 2 {
						w.restoreStandby()
					}
					for _, g := range grantsIn(t, w.read(worker, 1+random.IntN(40))) {
						leased[g.ID] = true
					}
					w.checkStandby(worker)
				}
				if len(leased) != count {
					t.Errorf("%d of %d tasks were leased", len(leased), count)
				}
			})
		}
	}
}

func TestLeases_DoNotWaitInOlderLogs(t *testing.T) {
	w := newFlowWorld(t, proto.LevelChecks-1, 7)
	w.open(7, 1, proto.KindExecutor, "render")
	w.enqueue(7, 1, taskqueue.Spec{Kind: "k"}, 200, 30<<10)
	w.do(7, proto.Op{Verb: proto.VerbWorkerOffer, Handle: 1, Val: offer(1000)})
	if n := len(grantsIn(t, w.unread[7])); n != 200 {
		t.Errorf("%d of 200 tasks were leased", n)
	}
}

// The estimate of a small lease is too high, so the outbox is not full when the estimates say so.
func TestLeases_SmallOnesFillTheWindow(t *testing.T) {
	const count = 60_000
	w := newFlowWorld(t, proto.LevelChecks, 7)
	w.open(7, 1, proto.KindExecutor, "render")
	var specs []byte
	for i := range count {
		specs = taskqueue.AppendSpec(specs, &taskqueue.Spec{ID: fmt.Sprint(i), Kind: "k"}, nil, make([]byte, 20))
	}
	w.do(7, proto.Op{Verb: proto.VerbTaskSubmit, Handle: 1, Val: specs}, proto.Op{Verb: proto.VerbWorkerOffer, Handle: 1, Val: offer(count)})
	if n := len(grantsIn(t, w.unread[7])); n != count {
		t.Errorf("%d of %d tasks were leased, with %d bytes", n, count, w.sessions[7].out.size)
	}
}

func TestLeases_ExecutorsShareTheRoom(t *testing.T) {
	const perRead = 4
	w := newFlowWorld(t, proto.LevelChecks, 7, 8)
	for handle, name := range []string{"burst", "other"} {
		for _, s := range []machine.Session{7, 8} {
			w.open(s, uint64(handle+1), proto.KindExecutor, name)
		}
		w.do(8, proto.Op{Verb: proto.VerbWorkerOffer, Handle: uint64(handle + 1), Val: offer(10_000)})
	}
	w.enqueue(7, 1, taskqueue.Spec{Kind: "burst"}, 400, 60<<10)
	w.enqueue(7, 2, taskqueue.Spec{Kind: "other"}, 1, 10)

	isOther := func(g taskqueue.Grant) bool { return g.Kind == "other" }
	for reads := 0; !slices.ContainsFunc(grantsIn(t, w.unread[8]), isOther); reads++ {
		if w.read(8, perRead); reads == 10 {
			t.Fatal("the other executor has had no turn")
		}
	}
}

func TestRuns_ABurstWaitsUntilTheWorkerHasStartedItsRuns(t *testing.T) {
	const front, worker = 7, 8
	w := newFlowWorld(t, proto.LevelChecks, front, worker)
	w.open(front, 1, proto.KindExecutor, proto.RunsExecutor)
	w.open(worker, 1, proto.KindExecutor, proto.RunsExecutor)
	w.enqueue(front, 1, taskqueue.Spec{Kind: "burst"}, 4*taskqueue.StartWindow, 10)
	w.do(worker, proto.Op{Verb: proto.VerbWorkerOffer, Handle: 1,
		Val: taskqueue.AppendOffer(nil, &taskqueue.Offer{Slots: 10_000, Labels: map[string]string{taskqueue.StartsLabel: "1"}})})
	w.enqueue(front, 1, taskqueue.Spec{Kind: "checkout"}, 1, 10)

	grants := grantsIn(t, w.read(worker, 10_000))
	if len(grants) != taskqueue.StartWindow {
		t.Fatalf("%d runs were leased before any has started", len(grants))
	}

	// No run ends: those that have started do not count, however long they block.
	for started := 0; started < len(grants); started += 2 {
		if started == 100 {
			w.restoreStandby()
		}
		var leases []byte
		for _, g := range grants[started:min(started+2, len(grants))] {
			leases = taskqueue.AppendLease(leases, g.Lease)
		}
		w.do(worker, proto.Op{Verb: proto.VerbTaskOperate, Handle: 1, A: proto.RunsConfirmStarts, Val: leases})
		w.checkStandby(worker)
		grants = append(grants, grantsIn(t, w.read(worker, 10_000))...)
	}

	turn := slices.IndexFunc(grants, func(g taskqueue.Grant) bool { return g.Kind == "checkout" })
	if len(grants) != 4*taskqueue.StartWindow+1 || turn > taskqueue.StartWindow+1 {
		t.Errorf("%d runs were leased, and the checkout after %d", len(grants), turn)
	}
}

func TestOutbox_OwnOperationsWaitForRoom(t *testing.T) {
	const loads, size = 200, 512 << 10
	w := newFlowWorld(t, proto.LevelChecks, 7)
	w.open(7, 1, proto.KindMap, "m")
	w.do(7, proto.Op{Verb: proto.VerbMapStore, Handle: 1, Key: []byte("k"), Val: make([]byte, size)})
	var ops []proto.Op
	for i := range uint64(loads) {
		ops = append(ops, proto.Op{Verb: proto.VerbMapLoad, Handle: 1, Req: 3 + i, Key: []byte("k")})
	}
	w.do(7, ops...)

	answers := 0
	for len(w.unread[7]) > 0 {
		if kept := w.sessions[7].out.size; kept > maxAnswers+2*size {
			t.Fatalf("%d bytes are unacknowledged", kept)
		}
		answers += len(w.read(7, 10))
	}
	if answers != loads {
		t.Errorf("%d of %d loads were answered", answers, loads)
	}
}

const (
	bigItem  = 512 << 10
	bigItems = (maxBacklog + 6<<20) / bigItem
)

// fillWaitingTakes has a taker wait for more items than its outbox may hold, and a putter put them.
func (w *flowWorld) fillWaitingTakes(taker, putter machine.Session) {
	for _, s := range []machine.Session{taker, putter} {
		w.open(s, 2, proto.KindQueue, fmt.Sprint("items for ", taker))
	}
	for range bigItems {
		w.do(taker, proto.Op{Verb: proto.VerbQueueTake, Handle: 2, Req: w.lastOp[taker] + 1, A: 1})
	}
	for range bigItems {
		w.do(putter, proto.Op{Verb: proto.VerbQueuePut, Handle: 2, Val: make([]byte, bigItem)})
	}
}

func TestOutbox_ProducersWaitForASlowReader(t *testing.T) {
	const taker, putter = 7, 8
	w := newFlowWorld(t, proto.LevelChecks, taker, putter)
	w.fillWaitingTakes(taker, putter)

	taken := 0
	for len(w.unread[taker]) > 0 {
		if kept := w.sessions[taker].out.size; kept > maxBacklog+2*bigItem {
			t.Fatalf("%d bytes are unacknowledged", kept)
		}
		w.now += stallTimeout - 1
		w.do(putter)
		taken += len(w.read(taker, 1))
	}
	if taken != bigItems || len(w.evicted) > 0 {
		t.Errorf("%d of %d items were taken; ended: %q", taken, bigItems, w.evicted)
	}
}

func TestOutbox_AStalledReaderIsEndedAndNoRunIsBlamed(t *testing.T) {
	const front, rounds = 7, 3 // so many losses would park the run
	w := newFlowWorld(t, proto.LevelChecks, front)
	w.open(front, 1, proto.KindExecutor, proto.RunsExecutor)
	w.enqueue(front, 1, taskqueue.Spec{Kind: "order"}, 1, 10)

	for round := range machine.Session(rounds + 1) {
		worker, putter := 10+round, 20+round
		w.submit(opening(worker))
		w.submit(opening(putter))
		w.open(worker, 1, proto.KindExecutor, proto.RunsExecutor)
		w.do(worker, proto.Op{Verb: proto.VerbWorkerOffer, Handle: 1, Val: offer(1)})
		if len(grantsIn(t, w.read(worker, 100))) != 1 {
			t.Fatalf("the run is not leased after %d sessions were ended", round)
		}
		if round == rounds {
			break
		}

		w.fillWaitingTakes(worker, putter)
		w.now += stallTimeout
		w.do(putter)
		if w.sessions[worker] != nil || w.standby.sessions[worker] != nil || w.sessions[putter].applied != w.lastOp[putter] {
			t.Fatal("the putter still waits for the stalled session")
		}
	}

	if len(w.evicted) != rounds || !strings.HasPrefix(w.evicted[0], "n10: it has acknowledged nothing") {
		t.Errorf("logged: %q", w.evicted)
	}
}
