package coordinator

import (
	"maps"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/machine/program/heap"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// A countingFixture is a state whose copies 2, 3 and 4 have the list 1 of statistics. It is restored before each message.
type countingFixture struct {
	*fixture
	store heaptest.Store
}

func newCountingFixture(t *testing.T) *countingFixture {
	f := &countingFixture{&fixture{t: t, sent: outputs{}}, heaptest.Store{}}
	f.Machine = New(f.record)
	f.configure()
	f.AdmitCopies()
	for range 3 {
		f.want(f.Join(), protocol.NoUse)
	}
	clear(f.sent)
	return f
}

func (f *countingFixture) configure() {
	f.Configure(heap.Config{Store: func() heap.Store { return f.store }})
}

func (f *countingFixture) from(process uint32, message protocol.Message) {
	f.Save()
	f.restore()
	f.configure()
	f.Feed(process, message.Append(nil))
}

func (f *countingFixture) want(process uint32, use protocol.Use) {
	f.from(process, protocol.Message{Kind: protocol.Want, Key: protocol.Key{Offset: 1}, Count: uint64(use)})
}

func (f *countingFixture) release(process uint32, keepsAdding bool) {
	f.from(process, protocol.Message{Kind: protocol.Commit, Releases: []protocol.Release{{KeepRead: keepsAdding}}})
}

// expect leaves out the news of departures, and what a turn says.
func (f *countingFixture) expect(want outputs) {
	f.t.Helper()
	for to, messages := range f.sent {
		f.sent[to] = slices.DeleteFunc(messages, func(m protocol.Message) bool { return m.Kind == protocol.Left })
		for i := range f.sent[to] {
			f.sent[to][i].Finished = nil
		}
	}
	maps.DeleteFunc(f.sent, func(_ uint32, messages []protocol.Message) bool { return len(messages) == 0 })
	f.fixture.expect(want)
}

func grantOf(use protocol.Use) []protocol.Message {
	return []protocol.Message{{Kind: protocol.Grant, Count: uint64(use)}}
}

func recallOfUse(wholly bool) []protocol.Message {
	return []protocol.Message{{Kind: protocol.Recall, Write: wholly}}
}

func TestStatistics_AddersShareAndALoaderIsAlone(t *testing.T) {
	f := newCountingFixture(t)
	f.want(2, protocol.UseToAdd)
	f.want(3, protocol.UseToAdd)
	f.expect(outputs{2: grantOf(protocol.UseToAdd), 3: grantOf(protocol.UseToAdd)})

	// An adder does not overtake the loader.
	f.want(3, protocol.UseAlone)
	f.want(4, protocol.UseToAdd)
	f.expect(outputs{2: recallOfUse(true)})

	// This Want has overtaken its sender's release.
	f.want(2, protocol.UseToAdd)
	f.release(2, false)
	f.expect(outputs{3: append(grantOf(protocol.UseAlone), recallOfUse(false)...)})
	f.release(3, true)
	f.expect(outputs{2: grantOf(protocol.UseToAdd), 4: grantOf(protocol.UseToAdd)})

	f.want(4, protocol.UseAlone)
	f.expect(outputs{2: recallOfUse(true), 3: recallOfUse(true)})
	f.Lose(2)
	f.expect(outputs{})
	f.from(3, protocol.Message{Kind: protocol.Retire})
	f.expect(outputs{4: grantOf(protocol.UseAlone)})
}

func TestStatistics_AnotherListWaitsForItsTurn(t *testing.T) {
	for _, list := range []uint64{0, 7} {
		f := newCountingFixture(t)
		f.want(2, protocol.UseToAdd)
		f.want(3, protocol.UseToAdd)
		stranger := f.Join()
		clear(f.sent)

		if list != 0 {
			f.from(stranger, protocol.Message{Kind: protocol.Want, Key: protocol.Key{Offset: list}})
		}
		f.from(stranger, protocol.Message{Kind: protocol.Enter})
		f.expect(outputs{2: recallOfUse(true), 3: recallOfUse(true)})
		f.release(2, false)
		f.want(2, protocol.UseToAdd)
		f.expect(outputs{})
		f.Lose(3)
		f.expect(outputs{2: grantOf(protocol.UseByWord), stranger: {{Kind: protocol.Enter}}})

		// Once the stranger is gone, the tokens of words must be out of use before any copy does without them.
		f.Lose(stranger)
		f.want(4, protocol.UseToAdd)
		f.expect(outputs{2: recallOfUse(true)})
		f.release(2, false)
		f.expect(outputs{4: grantOf(protocol.UseToAdd)})
	}
}

func TestStatistics_TheSameListJoinsAtOnce(t *testing.T) {
	f := newCountingFixture(t)
	f.want(2, protocol.UseToAdd)
	f.from(3, protocol.Message{Kind: protocol.Enter})
	f.expect(outputs{2: grantOf(protocol.UseToAdd), 3: {{Kind: protocol.Enter}}})
}

func TestStatistics_AMalformedWantExpelsItsSender(t *testing.T) {
	f := newCountingFixture(t)
	f.want(2, protocol.UseByWord)
	if got := f.TakeDismissals(); len(got) != 1 || got[0].Process != 2 {
		t.Errorf("the dismissals are %v", got)
	}
}
