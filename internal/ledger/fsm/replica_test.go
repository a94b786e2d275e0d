package fsm

import (
	"reflect"
	"slices"

	"github.com/distgear/distgear/internal/machine/table/tabletest"
)

// replicateDuring writes a snapshot in parts of partSize bytes, and calls step between the parts and
// afterwards. It restores a replica from the snapshot, applies the entries of those steps, and
// checks that each has the same outputs as at the writer. It returns the replica.
func (l *runsLedger) replicateDuring(partSize int, step func()) *world {
	l.t.Helper()
	l.log = nil
	next, stop := l.State.Snapshot()
	var parts [][]byte
	for last := false; !last || len(l.log) < 200; step() {
		if !last {
			var part []byte
			part, last = next(partSize)
			parts = append(parts, slices.Clone(part))
		}
	}
	stop()

	replica := newWorld()
	replica.cfg.Engine = &tabletest.Engine{}
	if err := replica.State.Restore(slices.Values(parts)); err != nil {
		l.t.Fatal(err)
	}
	replica.Pool().Flush()
	replica.Lead(1)
	replica.cut()
	replica.told(l.t, 7)

	for i, e := range l.log {
		replica.Apply(e.now, e.entry)
		replica.cut()
		if outputs, _ := replica.told(l.t, 7); !reflect.DeepEqual(outputs, e.outputs) {
			l.t.Fatalf("entry %d after the snapshot:\nreplica %+v\nwriter  %+v", i, outputs, e.outputs)
		}
	}

	return replica
}
