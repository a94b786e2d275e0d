package work

import (
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
)

func TestSignal_TellsThatAnEarlierReleaseHasBegunTheRun(t *testing.T) {
	for name, c := range map[string]struct {
		level proto.Level
		entry runlog.Entry
		told  bool
	}{
		"earlier release": {proto.LevelChecks, runlog.Entry{Signals: []string{"go"}}, true},
		"this release":    {proto.LevelChecks, runlog.Entry{Signals: []string{"go", runlog.WaitChecked}}, false},
		"with a journal":  {proto.LevelChecks, runlog.Entry{Signals: []string{"go"}, Unit: []byte("unit")}, false},
		"older replicas":  {proto.LevelStateTools, runlog.Entry{Signals: []string{"go"}}, false},
	} {
		l := newTestLedger(t, proto.RunsExecutor, c.level)
		l.raise("a")
		c.entry.Reason = runlog.Suspended
		l.release("a", c.entry, runlog.EntryTalk{})
		l.do(proto.Op{Verb: proto.VerbRunSignal, Key: []byte("a"), Val: runlog.AppendSignal(nil, &runlog.Signal{Name: "go"})})

		signals := l.x.runOf(l.x.find("a")).Signals()
		told := slices.ContainsFunc(signals, func(s runlog.Signal) bool { return s.Name == runlog.BegunEarlier })
		if told != c.told || signals[0].Name != "go" {
			t.Errorf("%s: the signals are %+v", name, signals)
		}
	}
}
