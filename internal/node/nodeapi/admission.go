package nodeapi

import (
	"sync"
	"time"
)

// admissionPause is the time between two looks at whether the hub has admitted the node.
const admissionPause = 20 * time.Millisecond

// An Admission holds back what a node declares about its handlers until the hub has accepted them. The ledger knows
// nothing of that, and would apply the retention and the limits of an unrelated handler to another program's work.
//
// Its owner's mutex guards it. The zero value is ready to use.
type Admission struct{ isAwaited bool }

// Check reports whether the node may declare its handlers. If not, it later calls again with mu held, when the node may.
// Calls that fail before then share that call.
func (a *Admission) Check(n *Node, mu sync.Locker, again func()) bool {
	if n.LeaseValid() {
		return true
	}
	if !a.isAwaited {
		a.isAwaited = true
		a.await(n, mu, again)
	}
	return false
}

func (a *Admission) await(n *Node, mu sync.Locker, again func()) {
	time.AfterFunc(admissionPause, func() {
		switch {
		case n.HasLeft():
		case !n.LeaseValid():
			a.await(n, mu, again)
		default:
			mu.Lock()
			defer mu.Unlock()
			a.isAwaited = false
			again()
		}
	})
}
