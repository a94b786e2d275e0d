package work

import (
	"strconv"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/test/testkit"
)

// In a rotation, a raise with the new key joins a run that began with the old one, and an owner that still has the
// old key first seals the run anew.
func TestDebounce_TheFirstRaiseIsRecognizedAfterAChangeOfKeys(t *testing.T) {
	const oldKey, newKey = sealed.KeyID("aaaaaaaa"), sealed.KeyID("bbbbbbbb")
	l := newRunsLedger(t)
	raise := func(id string, key sealed.KeyID, sums string) bool {
		raising := runlog.Raising{Debounce: runlog.Debounce{Key: "k", Quiet: day}, Sums: sums}
		spec := taskqueue.Spec{ID: id, Kind: "order", Idempotent: true, Labels: sealed.WithKeys("", key)}
		val := taskqueue.AppendSpec(binenc.AppendBytes(nil, raising.Extension()), &spec, nil, []byte("input"))
		return l.do(proto.Op{Verb: proto.VerbTaskSubmit, A: proto.SubmitRuns | proto.SubmitRaising, Val: val}).Code == machine.OK
	}
	if !raise("first", oldKey, "1 by old") || !raise("second", newKey, "2 by new2 by old") {
		t.Fatal("a raise is refused")
	}

	x := l.x
	before := runlog.Fingerprint([]byte("input"), nil, nil, x.runOf(x.queue.Find("first")).Sum())
	resealing := runlog.AppendResealing(nil, &runlog.Resealing{Before: before, Key: oldKey, Sum: 1, Input: []byte("input")})
	if answer := l.do(proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunsReseal, Key: []byte("first"), Val: resealing}); answer.Code != machine.OK {
		t.Fatalf("the resealing is answered with %+v", answer)
	}

	if !raise("third", newKey, "3 by new3 by old") || !raise("first", newKey, "1 by new1 by old") {
		t.Error("a further raise, or the repetition of the first, is refused")
	}
	if raise("first", newKey, "4 by new4 by old") {
		t.Error("the ID of the first raise is accepted with another input")
	}
}

// debounce raises a run whose input is its ID.
func (l *testLedger) debounce(id, kind string, d runlog.Debounce) proto.Output {
	val := binenc.AppendBytes(nil, (&runlog.Raising{Debounce: d}).Extension())
	val = taskqueue.AppendSpec(val, &taskqueue.Spec{ID: id, Kind: kind, Idempotent: true}, nil, []byte(id))
	return l.do(proto.Op{Verb: proto.VerbTaskSubmit, A: proto.SubmitRuns | proto.SubmitRaising, Val: val})
}

func TestDebounce_ARunThatHasEndedIsNotJoinedAgain(t *testing.T) {
	raising := runlog.Raising{Signal: string(runlog.AppendMessage(nil, &runlog.Message{Name: "add", ID: "1"}))}
	withSignal := taskqueue.AppendSpec(binenc.AppendBytes(nil, raising.Extension()), &taskqueue.Spec{ID: "first", Kind: "order", Idempotent: true}, nil, []byte("first"))

	for name, reopen := range map[string]proto.Op{
		"retry of a run":    {Verb: proto.VerbTaskOperate, A: proto.RunRetry, Key: []byte("first"), Val: runlog.AppendRetrial(nil, &runlog.Retrial{})},
		"retry of a task":   {Verb: proto.VerbTaskOperate, A: proto.TaskRetry, Key: []byte("first")},
		"raise with signal": {Verb: proto.VerbTaskSubmit, A: proto.SubmitRuns | proto.SubmitRaising, Val: withSignal},
	} {
		t.Run(name, func(t *testing.T) {
			l, d := newRunsLedger(t), runlog.Debounce{Key: "k", Quiet: 1000}
			l.offer(0)
			l.debounce("first", "order", d)
			l.do(proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunCancel, Key: []byte("first")})
			if answer := l.do(reopen); answer.Code != machine.OK {
				t.Fatalf("the answer is %+v", answer)
			}

			l.debounce("second", "order", d)
			queue := l.x.queue
			if first := queue.Find("first"); first.Value() != "first" || first.State != taskqueue.Ready || queue.Find("second") == nil {
				t.Errorf("the first run is %v with the input %q", first.State, first.Value())
			}
		})
	}
}

func (l *testLedger) debounceEntries() (n int) {
	for key := range l.x.table.From("") {
		if strings.HasPrefix(key, keyDebounce) || strings.HasPrefix(key, keySignalExpiry) {
			n++
		}
	}
	return n
}

// The hub deletes a large input unless the ID under which it is stored refers to it.
func TestDebounce_TheIDOfARaiseLastsAsLongAsItsRun(t *testing.T) {
	l, d := newRunsLedger(t), runlog.Debounce{Key: "k", Quiet: 1000}
	for _, id := range []string{"first", "second", "last"} {
		l.debounce(id, "order", d)
	}
	wantKept := func(want bool) {
		t.Helper()
		_, replaced := l.x.Refers("second", "second")
		if _, kept := l.x.Refers("last", "last"); kept != want || replaced {
			t.Fatalf("on day %d the last input is kept: %v; a replaced one: %v", l.now/day, kept, replaced)
		}
	}

	for range 30 {
		l.pass(day)
		wantKept(true)
	}
	if !l.x.IsUnfinished("last") {
		t.Error("an outbox would drop the row of the last raise while its run is open")
	}
	l.end("first")
	l.archiveRuns()
	l.pass(day - 1)
	wantKept(true)
	l.pass(2)
	wantKept(false)

	l.pass(30 * day)
	if n := l.debounceEntries(); n != 0 {
		t.Errorf("%d entries are left", n)
	}
}

func TestDebounce_ARaiseCostsTwoEntriesAndAKeyTwoMore(t *testing.T) {
	l, keys := newRunsLedger(t), testkit.Sized(300, 3000)
	for i := range 3 * keys {
		l.now++
		l.debounce(strconv.Itoa(i), "order", runlog.Debounce{Key: strconv.Itoa(i % keys), Quiet: day})
	}

	if runs, entries := l.x.Len(), l.debounceEntries(); runs != keys || entries != 6*keys {
		t.Errorf("%d runs and %d entries for %d keys with two further raises each", runs, entries, keys)
	}
}

// BenchmarkDebounce raises twice for each key: -benchtime 2000000x has a million keys.
func BenchmarkDebounce(b *testing.B) {
	l := newRunsLedger(b)
	for i := range b.N {
		l.now++
		l.debounce(strconv.Itoa(i), "order", runlog.Debounce{Key: strconv.Itoa(i % (b.N/2 + 1)), Quiet: day})
	}
}
