package objects

import (
	"bytes"
	"encoding/binary"
	"sync"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
)

const (
	// previewsPerTaker is how far a node looks ahead for each take in progress. A preview is of use one round trip
	// after it was requested, and the takers of other nodes move the front too.
	previewsPerTaker = 16

	// maxLookahead bounds how many items one taker decodes for the others.
	maxLookahead = 4096
)

// A lookahead has a node decode the first items of a backlog before it takes them, so that each take needs one round
// trip (see proto.TakeConfirmed). It belongs to one session and one ledger.Object, since the numbers of items do.
//
// It keeps no items. Claiming them in advance would be simpler, but would withhold them from other nodes.
//
// The ledger's goroutine stores a preview, and the next taker decodes it, because decoding may run the user's code.
type lookahead struct {
	obj     *ledger.Object
	session machine.Session

	mu         sync.Mutex
	takers     int    // in progress
	front, end uint64 // the numbers of the first item and of the next put, as last reported
	decoded    uint64 // all items of the queue with a lower number decode
	busy       bool   // a preview was requested, and is not decoded yet
	arrived    *preview

	// debt is the number of previewed items that takes have not paid for. It bounds the waste at a node whose
	// previews other nodes take.
	debt int
}

// A preview is the answer to a VerbQueuePreview.
type preview struct {
	first uint64 // the number of the first item
	items []byte // each with its length
}

// currentLookahead returns the lookahead for an object in the current session.
func (q *QueueCore) currentLookahead(obj *ledger.Object) *lookahead {
	session, _ := q.Node.Ledger.Session() // without a session, the next take replaces the result
	for {
		l := q.lookahead.Load()
		if l != nil && l.obj == obj && l.session == session {
			return l
		}
		q.lookahead.CompareAndSwap(l, &lookahead{obj: obj, session: session})
	}
}

func (l *lookahead) addTakers(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.takers += n
}

// decodeArrived decodes the preview that has arrived, if any, up to the first item for which decode fails.
func (l *lookahead) decodeArrived(decode func(item []byte) error) {
	l.mu.Lock()
	p := l.arrived
	l.arrived = nil
	l.mu.Unlock()
	if p == nil {
		return
	}

	next := p.first
	defer func() { // decode may panic
		l.mu.Lock()
		defer l.mu.Unlock()
		l.decoded, l.busy = next, false
	}()
	for r := binenc.NewReader(p.items); len(r.Rest()) > 0 && decode(r.Bytes()) == nil; {
		next++
	}
}

// prepareTake requests a preview if one is due. It returns what a take appends to its Key, which may be nothing.
func (l *lookahead) prepareTake() (known []byte) {
	l.mu.Lock()
	next := max(l.decoded, l.front)
	have, want := int(next-l.front), min((l.takers+1)*previewsPerTaker, maxLookahead)
	isDue := !l.busy && next < l.end && have <= want*3/4 && l.debt < want
	if l.debt = max(l.debt-1, 0); isDue {
		l.busy, l.debt = true, l.debt+want-have
	}
	l.mu.Unlock()

	if isDue {
		if _, err := l.obj.Start(l.session, l, proto.Op{Verb: proto.VerbQueuePreview, A: next, B: uint64(want - have)}); err != nil {
			l.Lost() // the take meets the same error
		}
	}
	if have == 0 {
		return nil
	}
	return binary.AppendUvarint(binary.AppendUvarint(make([]byte, 0, 2*binary.MaxVarintLen64), uint64(l.session)), next)
}

// noteFront records the front that the answer to a take or a confirmation reports in a session. l may be nil.
func (l *lookahead) noteFront(of machine.Session, o *proto.Output) {
	if l == nil || of != l.session {
		return
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	if l.front, l.end = o.Num, o.Num+o.Aux; o.Code == machine.Done {
		l.debt = max(l.debt-previewsPerTaker, 0)
	}
}

// Output implements ledger.Receiver for a VerbQueuePreview.
func (l *lookahead) Output(o *proto.Output) (done bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.busy = o.Code == machine.OK; l.busy {
		l.arrived = &preview{o.Num, bytes.Clone(o.Val)}
	}
	return true
}

// Lost implements ledger.Receiver.
func (l *lookahead) Lost() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.busy = false
}
