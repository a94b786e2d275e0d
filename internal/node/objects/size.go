package objects

import "github.com/distgear/distgear/internal/ledger/proto"

// Size describes a map or queue of a process that is alone. The ledger does not know this, because the object
// keeps its own state.
type Size struct {
	Kind            proto.Kind
	Name            string
	Length          int
	Claimed         int // of a queue
	Takers, Putters int // number of callers that wait; of a queue
}
