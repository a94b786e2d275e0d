package work

import (
	"testing"

	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

func TestRounds_EpochsRiseWhenTheirBitsRunOut(t *testing.T) {
	l := newRunsLedger(t)
	l.raise("r")
	x := l.x
	task := x.queue.Find("r")
	task.Epoch = 1 << (runlog.EpochBits - 1)
	l.leases["r"] = taskqueue.Lease{Number: task.Number, Epoch: task.Epoch}

	before := uint64(task.Epoch)
	l.nextRound("r")
	epoch := uint64(l.leases["r"].Epoch)
	base := runlog.ParseLeaseFields(x.runs[task.Number].LeaseExtension()).EpochBase
	if epoch == 0 || epoch >= before || base+epoch <= before {
		t.Errorf("after epoch %d come the base %d and epoch %d", before, base, epoch)
	}
}
