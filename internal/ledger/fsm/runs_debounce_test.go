package fsm

import (
	"testing"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// In a rotation, a raise with the new key joins a run that began with the old one, and an owner that still has the
// old key first seals the run anew.
func TestDebounce_TheFirstRaiseIsRecognizedAfterAChangeOfKeys(t *testing.T) {
	const oldKey, newKey = sealed.KeyID("aaaaaaaa"), sealed.KeyID("bbbbbbbb")
	l := newTimingLedger(t)
	raise := func(id string, key sealed.KeyID, sums string) bool {
		raising := runlog.Raising{Debounce: runlog.Debounce{Key: "k", Quiet: day}, Sums: sums}
		spec := taskqueue.Spec{ID: id, Kind: "order", Idempotent: true, Labels: sealed.WithKeys("", key)}
		val := taskqueue.AppendSpec(binenc.AppendBytes(nil, raising.Extension()), &spec, nil, []byte("input"))
		return l.do(proto.Op{Verb: proto.VerbTaskSubmit, A: proto.SubmitRuns | proto.SubmitRaising, Val: val}).Code == machine.OK
	}
	if !raise("first", oldKey, "1 by old") || !raise("second", newKey, "2 by new2 by old") {
		t.Fatal("a raise is refused")
	}

	x := l.executor(proto.RunsExecutor)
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
