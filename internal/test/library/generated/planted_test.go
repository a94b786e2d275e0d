package generated

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/test/testkit/testcluster"
	"github.com/distgear/distgear/record"
)

// plantedTrial returns a batch with one written trial. Its first run succeeds, and its second is cancelled in the sleep.
func plantedTrial(t *testing.T, network *testcluster.Network) *batch {
	b := newBatch(t, network, 0, 1)
	x := b.trials[0]
	p := &program{root: &flow{name: "root", rollback: true, rounds: [][]*op{{
		{kind: opStep, site: 1, label: "reserve", action: plainAction, amount: 1},
		{kind: opStep, site: 2, label: "reserve", action: plainAction, amount: 1},
		{kind: opSleep, site: 3, d: 2 * time.Second},
		{kind: opReceive, site: 4, label: "paid"},
		{kind: opStep, site: 5, label: "ship", action: plainAction, amount: 2, chained: true},
	}}}}

	x.versions, x.edit, x.repair, x.tasks = [2]*program{p, p}, edit{}, "", nil
	x.scripts = map[string]script{"reserve": {takes: time.Millisecond}, "ship": {takes: time.Millisecond}}
	x.callers = [2]*build{x.build(0, nil), x.build(1, nil)}
	x.jobs[0].cancelIn, x.jobs[1].cancelIn = 0, time.Second
	return b
}

// The model accepts a true history, and rejects each of these changes to it.
func TestModel_RejectsWrongHistories(t *testing.T) {
	type facts struct {
		*trial
		ok, cancelled *job
		last          *invocation // of ok
		first, ship   *effect     // of ok
		undone        *effect     // the first of cancelled
	}
	changeAnswer := func(c *invocation, site int, change func(*answer)) {
		a := c.answers[site]
		change(&a)
		c.answers[site] = a
	}
	changeOutcome := func(f facts, j *job, change func(*outcome)) {
		o := f.outcomes[j.id]
		change(&o)
		f.outcomes[j.id] = o
	}

	for _, tt := range []struct {
		want  string
		plant func(facts)
	}{
		{"", func(facts) {}},
		{"stands, but the run would not leave it", func(f facts) { f.effects = append(f.effects, &effect{made: true, in: f.ship.in}) }},
		{"stands, but the run would not leave it", func(f facts) { f.undone.undone = false }},
		{"was undone", func(f facts) { f.ship.undone = true }},
		{"was undone after", func(f facts) { f.undone.undoneAt = 0 }},
		{"want plain with", func(f facts) { f.ship.in.Amount = 0 }},
		{"the result is", func(f facts) { changeAnswer(f.last, 1, func(a *answer) { a.value.Amount = 0 }) }},
		{"has answered another call too", func(f facts) { f.last.answers[2] = f.last.answers[1] }},
		{"but what precedes it takes until", func(f facts) { f.ship.madeAt = f.first.madeAt + time.Second }},
		{"nobody has sent the signal", func(f facts) { changeAnswer(f.last, 4, func(a *answer) { a.value.Amount++ }) }},
		{"has got the reply 0", func(f facts) { f.signals[0].reply = 0 }},
		{"fails without a cause", func(f facts) { changeAnswer(f.last, 5, func(a *answer) { a.err = errors.New("cannot decode") }) }},
		{"sleeps again", func(f facts) {
			clear(f.wasCut)
			changeAnswer(f.last, 3, func(a *answer) { a.asked, a.returned = time.Minute, time.Hour })
		}},
		{"want the amount", func(f facts) { changeOutcome(f, f.ok, func(o *outcome) { o.result.Amount++ }) }},
		{"is cancelled, and its caller gets", func(f facts) { changeOutcome(f, f.ok, func(o *outcome) { o.state = record.Cancelled }) }},
		{"is ok, and its caller gets", func(f facts) { changeOutcome(f, f.cancelled, func(o *outcome) { o.state = record.OK }) }},
	} {
		var x *trial
		testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
			b := plantedTrial(t, network)
			if failures := b.run(nil); failures != nil {
				t.Fatal(failures)
			}
			x = b.trials[0]
		})

		f := facts{trial: x, ok: x.jobs[0], cancelled: x.jobs[1]}
		f.last = byID(x.invocations, x.outcomes[f.ok.id].result.Ref)
		f.first, f.ship = byID(x.effects, f.last.answers[1].value.Ref), byID(x.effects, f.last.answers[5].value.Ref)
		f.undone = x.effects[slices.IndexFunc(x.effects, func(e *effect) bool { return e.undone })]
		tt.plant(f)

		if got := strings.Join(judge(x).wrong, "\n"); !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("the model reports %q, want %q", got, tt.want)
		}
	}
}

func TestShadow_NoticesALostEntry(t *testing.T) {
	testcluster.Bubble(t, func(t *testing.T, network *testcluster.Network) {
		b := newBatch(t, network, 0, 5)
		entries := 0
		b.shadow.loses = func(entry []byte) bool {
			e, err := proto.ParseEntry(entry)
			if err != nil || e.Type != proto.EntryOps || !e.Next(&proto.Op{}) {
				return false
			}
			entries++
			return entries == 30
		}

		if b.run(nil); b.shadow.difference == nil {
			t.Errorf("the shadow has lost an entry, and agrees with the hub in %d comparisons", b.shadow.compared)
		}
	})
}
