package shopweek

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/shared"
)

// A holding is one call of the function in a Do. The function reports it when it begins, and again
// just before it returns, so two holdings that overlap in the book have overlapped in fact.
type holding struct {
	Object string
	Size   int // how many may hold the object at once
	Node   cluster.NodeName
	Token  shared.Token // zero if tokens need not arrive in order

	Ended     bool
	Cancelled bool // the context of the function had ended
}

// A holderBook knows who holds each object. Its zero value is ready to use.
type holderBook struct {
	mu      sync.Mutex
	objects map[string]*heldObject
	faults  []string
}

type heldObject struct {
	holders           []cluster.NodeName
	token             shared.Token // the latest
	grants, cancelled int
}

// record enters the beginning or the end of a holding.
func (b *holderBook) record(h holding) {
	b.mu.Lock()
	defer b.mu.Unlock()
	o := b.object(h.Object)

	if h.Ended {
		if i := slices.Index(o.holders, h.Node); i >= 0 {
			o.holders = slices.Delete(o.holders, i, i+1)
		}
		if h.Cancelled {
			o.cancelled++
		}
		return
	}

	now := time.Now().Format("15:04:05.000")
	if len(o.holders) >= h.Size {
		b.faults = append(b.faults, fmt.Sprintf("%s: %s got %s, which %v still held", now, h.Node, h.Object, o.holders))
	}
	if h.Token != 0 && h.Token <= o.token {
		b.faults = append(b.faults, fmt.Sprintf("%s: %s got %s with the fencing token %d, after %d", now, h.Node, h.Object, h.Token, o.token))
	}
	o.holders, o.token = append(o.holders, h.Node), h.Token
	o.grants++
}

// object returns the record of an object. The caller holds mu.
func (b *holderBook) object(name string) *heldObject {
	if b.objects == nil {
		b.objects = map[string]*heldObject{}
	}
	if b.objects[name] == nil {
		b.objects[name] = &heldObject{}
	}
	return b.objects[name]
}

// state returns a copy of the record of an object.
func (b *holderBook) state(name string) heldObject {
	b.mu.Lock()
	defer b.mu.Unlock()
	o := *b.object(name)
	o.holders = slices.Clone(o.holders)
	return o
}

// judge fails the test if an object had too many holders, or a fencing token did not grow.
func (b *holderBook) judge(t *testing.T) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(b.objects)) {
		t.Logf("%s: %d holders, of which %d were cancelled", name, b.objects[name].grants, b.objects[name].cancelled)
	}

	t.Logf("too many holders at once, or fencing tokens out of order: %d", len(b.faults))
	for _, fault := range b.faults[:min(len(b.faults), maxReports)] {
		t.Error(fault)
	}
}
