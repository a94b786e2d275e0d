package taskqueue

import (
	"strconv"
	"testing"
)

// newCrowdedMachine returns a machine with so many keys, of which each has a ready task that waits at its gate.
func newCrowdedMachine(keys int) *gatedMachine {
	m := newGatedMachine(Gate{Running: 1}, 1)
	for i := range keys + 1 {
		m.Advance(int64(1 + i))
		m.add(1, "tenant-"+strconv.Itoa(i))
	}
	return m
}

// BenchmarkManyKeys measures what holds up the ledger while 200 000 keys have ready tasks.
func BenchmarkManyKeys(b *testing.B) {
	m := newCrowdedMachine(200_000)
	b.Run("freeze", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			m.Freeze(&partSink{}, appendString, nil).Close()
		}
	})
	b.Run("stats", func(b *testing.B) {
		for b.Loop() {
			m.Stats()
			m.GateStats()
		}
	})
}

func TestManyKeys_StatsLookAtASample(t *testing.T) {
	const keys = 10 * sampledKeys
	m := newCrowdedMachine(keys)
	looked := 0
	if m.dispatch.sampleLanes(func(*lane[string]) { looked++ }); looked > 2*sampledKeys {
		t.Errorf("%d lanes were looked at", looked)
	}
	if g := m.GateStats()[0]; g.Waiting != keys || g.Oldest != 2 {
		t.Errorf("the gate is %+v", g)
	}
}

func TestManyKeys_FreezeBuildsNoMapOfThem(t *testing.T) {
	m := newCrowdedMachine(10 * sampledKeys)
	if n := testing.AllocsPerRun(1, func() { m.Freeze(&partSink{}, appendString, nil).Close() }); n > 100 {
		t.Errorf("Freeze allocates %v times", n)
	}
}
