package pool

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/hub/ship"
)

var agent, program = ship.New([]byte("agent")).ID, ship.New([]byte("program")).ID

// A world is a pool with clients that do what its answers say. Workers have IDs from 1, offers from 100.
type world struct {
	State

	t       *testing.T
	now     time.Time
	workers map[uint64]*Worker
	offers  map[uint64]*Offer
	status  map[uint64]Status
	last    []Answer
}

func newWorld(t *testing.T, workers int) *world {
	w := &world{t: t, now: time.Unix(1e9, 0), workers: map[uint64]*Worker{}, offers: map[uint64]*Offer{}, status: map[uint64]Status{}}
	for id := range uint64(workers) {
		w.addWorker(id+1, "*")
	}
	return w
}

// send passes a request through its encoding.
func (w *world) send(r Request) {
	w.t.Helper()
	parsed, ok := ParseRequest(r.Encode())
	if !ok {
		w.t.Fatalf("cannot parse %+v", r)
	}
	answers, upload := w.Handle(w.now, &parsed)
	if upload != nil {
		answers = append(answers, w.Admit(w.now, upload.ID)...)
	}
	w.apply(answers)
}

func (w *world) apply(answers []Answer) {
	w.last = answers
	for _, a := range answers {
		if worker := w.workers[a.To]; worker != nil && a.Job != nil && worker.Serves == 0 && worker.Finished != a.Job.ID {
			worker.Serves = a.Job.ID
		}
		if a.Status != nil && w.offers[a.To] != nil {
			w.status[a.To], w.offers[a.To].Staffed = *a.Status, a.Status.Staffed
		}
	}
}

func (w *world) addWorker(id uint64, pattern string) {
	w.workers[id] = &Worker{Name: fmt.Sprint("w", id), Host: "h", Platform: "linux/amd64", Patterns: []string{pattern}}
	w.send(Request{From: id, Worker: w.workers[id]})
}

func (w *world) addOffer(id uint64, name string, workers int) {
	w.offers[id] = &Offer{Name: name, Run: name, Workers: workers, Platform: "linux/amd64", Agent: agent, Program: program, User: "u@h"}
	w.send(Request{From: id, Offer: w.offers[id]})
}

func (w *world) finish(id uint64, failure string) {
	worker := w.workers[id]
	worker.Serves, worker.Finished, worker.Failure = 0, worker.Serves, failure
	w.send(Request{From: id, Worker: worker})
}

// pass lets seconds pass, in which all clients repeat their state, the uploaders first.
func (w *world) pass(seconds int) {
	for range seconds {
		w.now = w.now.Add(time.Second)
		for id, o := range w.offers {
			w.send(Request{From: id, Offer: o})
		}
		for id, worker := range w.workers {
			w.send(Request{From: id, Worker: worker})
		}
		w.apply(w.Tick(w.now))
	}
}

func (w *world) expect(offer uint64, want ...uint64) {
	w.t.Helper()
	var got []uint64
	for id, worker := range w.workers {
		if worker.Serves == offer {
			got = append(got, id)
		}
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		w.t.Fatalf("offer %d has the workers %v, want %v", offer, got, want)
	}
}

func TestPool_RunsGetTheirWorkersAtOnceAndInOrder(t *testing.T) {
	w := newWorld(t, 3)
	w.addOffer(100, "too-large", 4)
	w.addOffer(101, "first", 2)
	w.addOffer(102, "second", 3)
	w.addOffer(103, "small", 1)
	w.expect(100)
	w.expect(101, 1, 2)
	w.expect(102)
	w.expect(103) // or a stream of small runs would starve the second
	if s := w.status[102]; s.Come != 1 || s.Busy != 2 || !slices.Equal(s.Others, []string{"first"}) {
		t.Errorf("the second run is told %+v", s)
	}

	w.finish(1, "")
	w.finish(2, "")
	w.expect(101) // its run is over, although its offer still stands
	w.expect(102, 1, 2, 3)
}

func TestPool_PatternsAndPlatforms(t *testing.T) {
	w := newWorld(t, 0)
	w.addWorker(1, "other*")
	w.addWorker(2, "ren*")
	w.workers[2].Platform = "linux/arm64"
	w.pass(1)
	w.addOffer(100, "render", 1)
	if s := w.status[100]; s.Foreign != 1 || s.Come != 0 {
		t.Errorf("the run is told %+v", s)
	}

	w.addWorker(3, "render")
	w.expect(100, 3)
}

func TestPool_ReplacesWorkersThatFailOrGo(t *testing.T) {
	w := newWorld(t, 4)
	w.addOffer(100, "render", 1)
	w.finish(1, "the disk is\x1b full")
	w.expect(100, 2)

	delete(w.workers, 2)
	w.pass(11)
	w.expect(100, 3)
	if want := []string{"worker w1 on h: the disk is  full", "worker w2 on h: it has lost contact with the hub"}; !slices.Equal(w.status[100].Failures, want) {
		t.Errorf("the run is told %q", w.status[100].Failures)
	}

	leaving := w.workers[3]
	delete(w.workers, 3)
	w.send(Request{From: 3, Worker: leaving, Bye: true})
	w.expect(100, 4)
}

func TestPool_FailuresCauseNoDeadlock(t *testing.T) {
	w := newWorld(t, 4)
	w.addOffer(100, "older", 2)
	w.addOffer(101, "younger", 2)
	w.finish(2, "the disk is full")
	w.finish(4, "the disk is full")
	w.finish(2, "the disk is full") // for the other run
	w.finish(4, "the disk is full")

	if w.send(Request{From: 100, Offer: w.offers[100]}); w.last[0].Refusal != "" {
		t.Errorf("the older run is told %q", w.last[0].Refusal)
	}
	w.send(Request{From: 101, Offer: w.offers[101]})
	if len(w.last) < 2 || w.last[0].Over != 101 || !strings.Contains(w.last[1].Refusal, `"older" has waited longer`) {
		t.Fatalf("got %+v", w.last)
	}
	w.finish(3, "")
	w.expect(100, 1, 3)
}

func TestPool_ANewHubLearnsAll(t *testing.T) {
	w := newWorld(t, 4)
	w.addOffer(100, "render", 2)

	w.State = State{}
	w.send(Request{From: 1, Worker: w.workers[1]})
	if w.last[0].Over != 0 {
		t.Error("a worker is told that its run is over")
	}
	w.send(Request{From: 3, Worker: w.workers[3]})
	w.send(Request{From: 100, Offer: w.offers[100]})
	w.pass(20)
	w.expect(100, 1, 2)
	if all := w.Workers(); len(all) != 4 || all[1].Run != "render" || all[2].Run != "" {
		t.Errorf("the workers are %+v", all)
	}
}

func TestPool_FilesComeOnDemandAndGoWithTheirOffer(t *testing.T) {
	w := newWorld(t, 2)
	w.addOffer(100, "render", 1)
	packed := bytes.Repeat([]byte("x"), 2*PieceSize+1)

	if w.send(Request{From: 2, Fetch: &Piece{Hash: program.Hash}}); len(w.last) > 0 {
		t.Errorf("a worker without the job gets %+v", w.last)
	}
	w.send(Request{From: 1, Fetch: &Piece{Hash: program.Hash}})
	if len(w.last) != 1 || w.last[0].To != 100 || *w.last[0].Piece != (Piece{Hash: program.Hash}) {
		t.Fatalf("the uploader is not asked: %+v", w.last)
	}

	for _, offset := range []int{0, 0, 2 * PieceSize, PieceSize} { // one twice, and one too early
		w.send(Request{From: 100, Put: &Piece{Hash: program.Hash, Offset: offset, Total: len(packed)}, Data: packed[offset:min(offset+PieceSize, len(packed))]})
	}
	if wanted := w.last[0].Piece; wanted.Offset != 2*PieceSize {
		t.Errorf("the hub wants %+v", wanted)
	}
	if w.send(Request{From: 1, Fetch: &Piece{Hash: program.Hash, Offset: PieceSize}}); len(w.last[0].Data) != PieceSize || w.last[0].Piece.Total != len(packed) {
		t.Errorf("the worker gets %d bytes of %+v", len(w.last[0].Data), w.last[0].Piece)
	}

	// The upload breaks off.
	delete(w.offers, 100)
	w.pass(11)
	if w.send(Request{From: 1, Worker: w.workers[1]}); w.last[0].Over != 100 || w.stored != 0 {
		t.Errorf("the worker is told %+v, and the hub keeps %d bytes", w.last[0], w.stored)
	}
}

func TestPool_KeepsAFileForEachBase(t *testing.T) {
	w, earlier := newWorld(t, 2), ship.New([]byte("earlier")).ID
	w.send(Request{From: 100, Offer: &Offer{
		Name: "render", Run: "render", Workers: 2, Platform: "linux/amd64", Agent: agent, Program: program, Bases: []ship.ID{earlier}, User: "u@h",
	}})
	if w.send(Request{From: 1, Fetch: &Piece{Hash: program.Hash, Base: agent.Hash}}); len(w.last) > 0 {
		t.Errorf("a base that was not offered gets %+v", w.last)
	}

	bases := map[uint64]string{1: earlier.Hash, 2: ""}
	for id, base := range bases {
		w.send(Request{From: id, Fetch: &Piece{Hash: program.Hash, Base: base}})
	}
	for range bases {
		wanted := *w.last[0].Piece
		packed := []byte("against " + wanted.Base)
		wanted.Total = len(packed)
		w.send(Request{From: 100, Put: &wanted, Data: packed})
	}

	for id, base := range bases {
		if w.send(Request{From: id, Fetch: &Piece{Hash: program.Hash, Base: base}}); string(w.last[0].Data) != "against "+base {
			t.Errorf("the worker with the base %q gets %q", base, w.last[0].Data)
		}
	}
}

func TestPool_Limits(t *testing.T) {
	w := newWorld(t, 1)
	w.addOffer(100, "render", 1)
	w.send(Request{From: 1, Fetch: &Piece{Hash: agent.Hash}})

	outside := *w.offers[100]
	outside.Program.Hash = "../../bin/sh"
	badBase, manyBases := *w.offers[100], *w.offers[100]
	badBase.Bases, manyBases.Bases = []ship.ID{{Hash: "../x", Size: 1}}, slices.Repeat([]ship.ID{agent}, ship.MaxBases+1)
	for want, request := range map[string]Request{
		`"../x" is not the hash`:    {From: 101, Offer: &badBase},
		"earlier builds":            {From: 101, Offer: &manyBases},
		"no space for a file":       {From: 100, Put: &Piece{Hash: agent.Hash, Total: MaxStored + 1}, Data: []byte("x")},
		"is not the hash of a file": {From: 101, Offer: &outside},
		"is malformed":              {From: 2, Worker: &Worker{Name: "w", Host: "h", Platform: "p", Patterns: []string{"["}}},
		"that can be printed":       {From: 2, Worker: &Worker{Name: "w\x1b", Host: "h", Platform: "p", Patterns: []string{"*"}}},
	} {
		if w.send(request); len(w.last) != 1 || !strings.Contains(w.last[0].Refusal, want) {
			t.Errorf("got %+v, want a refusal with %q", w.last, want)
		}
	}
}

func TestPool_NoWorkerBeforeTheAudit(t *testing.T) {
	w := newWorld(t, 1)
	offer := Request{From: 100, Offer: &Offer{Name: "r", Run: "r", Workers: 1, Platform: "linux/amd64", Agent: agent, Program: program, User: "u"}}
	signed, _ := ParseRequest(Sign(offer.Encode(), "anna\n"))

	answers, upload := w.Handle(w.now, &signed)
	if answers = append(answers, w.Tick(w.now)...); len(answers) > 0 || upload.Identity != "anna\n" {
		t.Fatalf("got %+v and %+v", answers, upload)
	}
	w.apply(w.Admit(w.now, 100))
	w.expect(100, 1)
}
