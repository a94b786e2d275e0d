package work

import (
	"crypto/sha256"
	"encoding/binary"
	"math"
	"strings"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// A node remembers the outcomes of the commands that it has run for durable runs, since an owner may have
// gone before it could journal them. When the node cannot keep them, because it leaves or has too many, it
// deposits them here until their runs end. The keys in the table are:
//
//	keyDeposit  number of the run, hash of the attempt, part    a part of the report
//	keyLeft     life                                            empty: the node has left, and deposited all
//	keyLeftAt   time, life                                      empty: by which keyLeft expires

// leftRetention is how long the ledger remembers that a node has left, in ms. After that, a command that
// the node never saw counts as unknown instead of never run.
const leftRetention = 400 * 86_400_000

// depositKey returns the key of an attempt's outcome, without the part.
func depositKey(t *task, a *runlog.Attempt) string {
	b := binary.AppendUvarint(binary.AppendUvarint(nil, a.Life), uint64(a.Number))
	sum := sha256.Sum256(append(b, a.Key...))
	return keyDeposit + table.NumberKey(t.Number) + string(sum[:16])
}

// deposit handles proto.RunsDeposit.
func (x *Executor) deposit(c *Call) {
	all, ok := runlog.ParseDeposits(c.Op.Val)
	if !ok {
		x.invalid(c)
		return
	}

	for i := range all {
		d := &all[i]
		if t := x.queue.Find(d.Run); t != nil && t.State != taskqueue.Ended {
			x.ensureRun(t).SetHasDeposits(true)
			x.ensureTable(c).Put(depositKey(t, &d.Attempt)+string([]byte{d.Part}), string(d.Report))
			if d.Part == 0 {
				x.needKey(c, t, sealed.KeyOf(d.Report))
			}
		}
	}

	if life := c.Op.B; life != 0 && x.queue.Unfinished() > 0 { // otherwise no run has sent it anything
		x.recordLeft(c, life)
	}
	x.answer(c, nil)
}

// recordLeft records that a node has deposited all its outcomes, and runs no further command.
func (x *Executor) recordLeft(c *Call, life uint64) {
	tbl, now := x.ensureTable(c), x.queue.Now()
	tbl.Put(keyLeft+table.NumberKey(life), "")
	tbl.Put(keyLeftAt+table.NumberKey(uint64(now))+table.NumberKey(life), "")

	// Two old entries go for each new one.
	var expired []string
	for key := range tbl.From(keyLeftAt) {
		if len(expired) == 2 || key >= keyLeftAt+table.NumberKey(uint64(max(now-leftRetention, 0))) {
			break
		}
		expired = append(expired, key)
	}
	for _, key := range expired {
		tbl.Delete(key)
		tbl.Delete(keyLeft + key[len(keyLeftAt)+8:])
	}
}

// claimOutcome handles proto.RunsClaim.
func (x *Executor) claimOutcome(c *Call) {
	all, ok := runlog.ParseDeposits(c.Op.Val)
	if !ok || len(all) != 1 {
		x.invalid(c)
		return
	}

	a, answer := &all[0].Attempt, proto.Output{Code: machine.OK}
	if t := x.queue.Find(a.Run); t != nil && x.table != nil {
		prefix := depositKey(t, a)
		for key, part := range x.table.From(prefix) {
			if !strings.HasPrefix(key, prefix) {
				break
			}
			answer.Val = append(answer.Val, part...)
		}
		if _, left := x.table.Get(keyLeft + table.NumberKey(a.Life)); left {
			answer.Num = 1
		}
	}
	x.replyWith(c, &answer)
}

// dropDeposits drops the outcomes of a run that has ended.
func (x *Executor) dropDeposits(t *task, r *runlog.Run) {
	if r.HasDeposits() && x.table != nil {
		x.table.DeletePrefix(keyDeposit+table.NumberKey(t.Number), math.MaxInt)
	}
	r.SetHasDeposits(false)
}
