package fsm

import (
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
)

// The version that has raised a run reaches its owner, also through a snapshot. Below the level at
// which all replicas keep it, none does.
func TestRuns_RaisedVersion(t *testing.T) {
	for level, want := range map[proto.Level]int{proto.LevelTransactions: 0, proto.LevelHistory: 3} {
		c := newCrew(t, 7, 8)
		c.Apply(c.now, proto.AppendCluster(nil, level, 0))
		c.do(7, proto.Op{Verb: proto.VerbTaskSubmit, A: proto.SubmitRuns, B: 3, Val: spec("r")})
		if err := c.Restore(c.Snapshot()); err != nil {
			t.Fatal(err)
		}
		c.Lead(2)

		outputs, got := c.do(8, proto.Op{Verb: proto.VerbWorkerOffer, Val: offer(1)}), 0
		for _, o := range outputs {
			if o.Code == machine.Message && o.Aux == proto.AuxRunFields {
				got = runlog.ParseLeaseFields(o.Val).RaisedVersion
			}
		}
		if leased(t, outputs); got != want {
			t.Errorf("level %d: version %d, want %d", level, got, want)
		}
	}
}
