package heap

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A sessionRig is a state with a map of sessions, which process 2 makes. A session is a struct and an array.
type sessionRig struct {
	*rig
	content []byte
}

func newSessionRig(t *testing.T, config Config, size int) *sessionRig {
	r := &sessionRig{newStateRig(t, config), heaptest.Numbers(0, bytes.Repeat([]byte{1}, size))}
	r.heap.owner = new(deaf)
	return r
}

func sessionID(n uint64) uint64 { return theNext + 2*n }

// add returns the records that make some sessions.
func (r *sessionRig) add(from, count uint64) (list records) {
	for n := from; n < from+count; n++ {
		list = list.Declare(sessionID(n), protocol.Mixed, 64).Declare(sessionID(n)+1, protocol.Array, protocol.BlockSize)
	}
	for n := from; n < from+count; n++ {
		list = append(list.About(protocol.RecordContent, sessionID(n)), heaptest.Pointer(0, sessionID(n)+1)...)
		list = append(list.About(protocol.RecordContent, sessionID(n)+1), r.content...)
		list = list.Entry(theMap, protocol.Entry{Key: keyOf(n), Element: heaptest.Pointer(0, sessionID(n))})
	}
	return list
}

// commitWithoutRest applies a commit as a hub does that always has the next one waiting.
func (r *sessionRig) commitWithoutRest(list records) {
	h := r.heap
	h.BeginSlice()
	h.Commit(2, list.Commit().Body)
	for {
		if h.Advance() {
			if h.Collect(false); h.MayWork() {
				break
			}
		}
		h.EndSlice()
		h.BeginSlice()
	}

	h.EndSlice()
	if sender, reason := h.TakeRefusal(); sender != 0 {
		r.t.Fatal(reason)
	}
}

// churn lets sessions come and go, and returns the most objects, groups and bytes of each half of that time.
func (r *sessionRig) churn(sessions uint64) (most [2][3]int64) {
	const batch, alive, dropEvery = 20, 600, 1000

	var unreached records
	for first := uint64(0); first < sessions; first += batch {
		list := r.add(first, batch)
		for n := first; n < first+batch && n >= alive; n++ {
			list = list.Entry(theMap, protocol.Entry{Key: keyOf(n - alive)})
			unreached = unreached.About(protocol.RecordUnreached, sessionID(n-alive)).About(protocol.RecordUnreached, sessionID(n-alive)+1)
		}
		if r.commitWithoutRest(list); first%dropEvery == 0 {
			r.commitWithoutRest(records{protocol.RecordSurvey})
			r.commitWithoutRest(append(unreached, protocol.RecordDrop, protocol.DropPlain))
			unreached = nil
		}

		half := &most[2*first/sessions]
		for i, now := range []int64{r.heap.objects, int64(r.heap.groups.length), r.heap.Usage().InMemory} {
			half[i] = max(half[i], now)
		}
	}
	return most
}

// The hub is never idle, so the collector has only the work that the commits earn it.
func TestAStateStaysFlatWhileSessionsComeAndGo(t *testing.T) {
	for _, size := range []int{16, 1024, protocol.BlockSize} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			most := newSessionRig(t, Config{}, size).churn(uint64(testkit.Sized(20_000, 200_000)))
			for i, what := range []string{"objects", "groups", "bytes"} {
				if first, second := most[0][i], most[1][i]; second > first+first/10 {
					t.Errorf("the heap has had %d %s in the first half, and %d in the second", first, what, second)
				}
			}
		})
	}
}

// A replica that applies an older log must free each object where that log's writer did.
func TestTheCollectorOfAnOlderLogKeepsItsPace(t *testing.T) {
	most := newSessionRig(t, Config{KeepsPace: func() bool { return false }}, 1024).churn(40_000)
	if first, second := most[0][0], most[1][0]; first != 30186 || second != 52186 {
		t.Errorf("the heap has had %d objects in the first half, and %d in the second", first, second)
	}
}
