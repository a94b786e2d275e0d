package coordinator

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func checkpointsOf(goroutines ...protocol.Goroutine) protocol.Message {
	return protocol.Message{Kind: protocol.Commit, Checkpoints: goroutines}
}

// Every history of up to five commits about one goroutine, followed by the loss of its member. A commit
// has a checkpoint (c), appends to one (a), has an effect (s), finishes the goroutine (f), or moves it (m).
func TestCheckpoints_EveryHistory(t *testing.T) {
	for histories := []string{""}; len(histories) > 0; histories = histories[1:] {
		checkHistory(t, histories[0])
		for _, event := range "casfm" {
			if len(histories[0]) < 5 {
				histories = append(histories, histories[0]+string(event))
			}
		}
	}
}

func checkHistory(t *testing.T, history string) {
	f, in, other := newFixture(t, 3), uint32(2), uint32(3)
	body, exposed := "", false
	for i, event := range history {
		g := protocol.Goroutine{ID: 7, Name: "main.worker", Pinned: event == 'a', Body: fmt.Append(nil, i)}
		message, from := checkpointsOf(g), in
		switch event {
		case 'c':
			body, exposed = string(g.Body), false
		case 'a':
			if body != "" {
				body += string(g.Body)
			}
		case 's':
			message.Checkpoints, message.Seen = nil, message.Checkpoints
			body, exposed = "", true
		case 'f':
			message.Finished = []uint64{g.ID}
			body, exposed = "", false
		case 'm':
			g.To, in, other = other, other, in
			message.Starts = []protocol.Goroutine{g}
			body, exposed = string(g.Body), false
		}
		f.from(from, message)
	}

	f.restore()
	f.Lose(other)
	f.Lose(in)
	if got := string(bytes.Join(f.bodiesAtHome(), []byte("|"))); got != body || f.Ended() != exposed {
		t.Fatalf("after %q, home has %q and the run has ended: %v; want %q, %v", history, got, f.Ended(), body, exposed)
	}
}

func (f *fixture) bodiesAtHome() (bodies [][]byte) {
	for _, message := range f.sent[protocol.Home] {
		for _, g := range message.Starts {
			bodies = append(bodies, g.Body)
		}
	}
	return bodies
}

func TestCheckpoints_OfAGoroutineThatCannotMove(t *testing.T) {
	for sender, want := range map[uint32]string{2: "cannot start again", 3: "main.worker, which runs in process 2"} {
		f := newFixture(t, 3)
		f.from(1, protocol.Message{Kind: protocol.Commit, Starts: []protocol.Goroutine{{ID: 7, To: 2, Pinned: true, Name: "main.worker"}}})
		f.from(sender, checkpointsOf(protocol.Goroutine{ID: 7}))
		f.Lose(2)
		f.expectFatal(want)
	}
}

func TestCheckpoints_LargeOnesGetFramesOfTheirOwn(t *testing.T) {
	f, large := newFixture(t, 2), bytes.Repeat([]byte("frames!!"), fullStart/8)
	f.from(2, checkpointsOf(protocol.Goroutine{ID: 1, Body: large}, protocol.Goroutine{ID: 2, Body: large[:1]}))

	// A commit that the loss cuts short counts for nothing.
	next := checkpointsOf(protocol.Goroutine{ID: 1}, protocol.Goroutine{ID: 2})
	frame := next.Append(nil)
	f.Feed(2, frame[:len(frame)-1])
	f.Lose(2)

	if frames := len(f.sent[protocol.Home]); frames != 3 || !slices.EqualFunc(f.bodiesAtHome(), [][]byte{large, large[:1]}, bytes.Equal) {
		t.Errorf("home has %d frames, want Left and a Start for each body", frames)
	}
}

// A member replaces a checkpoint again and again, lets go of what that names, and is lost at any stage of
// the heap's work. Home must get all that the last checkpoint leads to, and the rest must be freed.
func TestCheckpoints_KeepTheirObjects(t *testing.T) {
	rng := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for range 200 {
		f, store := newFixture(t, 2), heaptest.Store{}
		config := heap.Config{Slice: 1 << rng.IntN(14), Store: func() heap.Store { return store }}
		f.Configure(config)
		commit := func(records heaptest.Records, checkpoints ...protocol.Goroutine) {
			message := records.Commit()
			message.Checkpoints = checkpoints
			f.Receive(2, message.Append(nil))
			for range rng.IntN(1 << rng.IntN(6)) {
				f.Tick()
			}
			f.Save()
			f.restore()
			f.Configure(config)
		}

		var named, behind uint64
		for i := range 1 + rng.Uint64N(5) {
			named, behind = protocol.ID(2, 1000-100*i), protocol.ID(2, 1001+100*i)
			records := heaptest.Records{}.Declare(named, protocol.Mixed, 8).Declare(behind, protocol.Mixed, 8).Change(named, heaptest.Pointer(0, behind))
			ignored := protocol.Goroutine{ID: 100 + i, Pinned: true}
			commit(records.Carry(7, named).Carry(ignored.ID, behind), protocol.Goroutine{ID: 7, Body: fmt.Append(nil, named)}, ignored)
			if rng.IntN(3) > 0 {
				commit(heaptest.Records{protocol.RecordSurvey})
				unreached := heaptest.Records{}.About(protocol.RecordUnreached, named).About(protocol.RecordUnreached, behind)
				commit(append(unreached, protocol.RecordDrop, protocol.DropUrgent))
			}
		}

		for f.Lose(2); f.Busy() || f.NeedsTick(); {
			f.Tick()
		}
		f.expectHanded(named, behind)
	}
}

// expectHanded checks that home has got two objects ahead of the goroutine that names the first, and that the heap has no others.
func (f *fixture) expectHanded(named, behind uint64) {
	var home heaptest.Copies
	for _, message := range f.sent[protocol.Home] {
		if message.Kind == protocol.Start {
			break
		}
		if message.Kind == protocol.Update {
			if err := home.Apply(message.Body); err != nil {
				f.t.Fatal(err)
			}
		}
	}

	bodies, left := f.bodiesAtHome(), f.HeapUsage().Objects
	if o := home.Objects[named]; o == nil || o.Pointers[0] != behind || left != 2 || len(bodies) != 1 || string(bodies[0]) != fmt.Sprint(named) {
		f.t.Fatalf("home has %v and %q, want %d; the heap has %d objects", home.Objects, bodies, named, left)
	}
}
