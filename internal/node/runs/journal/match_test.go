package journal

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/test/testkit"
)

// making is a plan in the making. Steps that are computed have a salt, which only the handler knows.
type making struct {
	plan  *Plan
	salts []string
	facts []*StepFacts // as Match binds them
}

func (p *making) add(s Step, salt string) {
	n := 1
	for _, x := range p.plan.Steps {
		if x.Kind == s.Kind && x.Unnamed {
			n++
		}
	}
	if s.Name == "" {
		s.Name, s.Unnamed = s.Kind, true
		if n > 1 {
			s.Name = fmt.Sprint(s.Kind, "-", n)
		}
	}
	p.plan.Steps, p.salts, p.facts = append(p.plan.Steps, s), append(p.salts, salt), append(p.facts, nil)
}

func (p *making) compute(i int) ([]byte, error) {
	b := p.salts[i]
	for _, a := range p.plan.Steps[i].After {
		if p.facts[a] == nil || !p.facts[a].OK {
			return nil, fmt.Errorf("step %d is not ok", a)
		}
		b += " " + string(p.facts[a].Result)
	}
	return []byte(b), nil
}

func (p *making) made() *CurrentPlan {
	return &CurrentPlan{Plan: p.plan, Compute: p.compute, Bind: func(i int, f *StepFacts) { p.facts[i] = f }, Same: func(_ int, a, b []byte) bool {
		return strings.EqualFold(string(a), string(b))
	}}
}

// shuffled is the same plan with its steps in another order.
func (p *making) shuffled(r *rand.Rand) *making {
	q := &making{plan: &Plan{Name: p.plan.Name, Rollback: p.plan.Rollback}}
	to := map[uint32]uint32{}
	for len(to) < len(p.plan.Steps) {
		var ready []int
		for i, s := range p.plan.Steps {
			_, done := to[uint32(i)]
			if !done && !slices.ContainsFunc(s.After, func(a uint32) bool { _, ok := to[a]; return !ok }) {
				ready = append(ready, i)
			}
		}
		i := ready[r.IntN(len(ready))]
		s := p.plan.Steps[i]
		if s.Unnamed {
			s.Name, s.Unnamed = "", false
		}
		after := make([]uint32, 0, len(s.After))
		for _, a := range s.After {
			after = append(after, to[a])
		}
		s.After = after
		to[uint32(i)] = uint32(len(q.plan.Steps))
		q.add(s, p.salts[i])
	}
	return q
}

// done is the journal of a plan of which the first n steps are OK. Each result says to which
// question it is the answer.
func (p *making) done(n int) *PlanHistory {
	x := &PlanHistory{Shape: &Plan{Name: p.plan.Name, Rollback: p.plan.Rollback, Steps: slices.Clone(p.plan.Steps)}}
	for i := range n {
		s := &x.Shape.Steps[i]
		in := s.Input
		if s.Computed {
			in, _ = p.compute(i) // those before it are ok
		}
		res := []byte(fmt.Sprintf("(%s %s)", s.Kind, in))
		p.facts[i] = &StepFacts{OK: true, Result: res}
		x.Records = append(x.Records, TimedRecord{At: 1, Record: Record{Kind: Sent, Step: uint32(i), Number: uint32(i), HasInput: s.Computed, Input: in}},
			TimedRecord{At: 1, Record: Record{Kind: Reported, Step: uint32(i), Number: uint32(i), Report: wire.Report{Outcome: wire.OK, Payload: res}}})
	}
	return x
}

// random is a plan of few kinds and inputs, so that many steps look alike.
func random(r *rand.Rand) *making {
	p := &making{plan: &Plan{Name: "p", Rollback: true}}
	for i := range 1 + r.IntN(12) {
		s, salt := Step{Kind: string(rune('x' + r.IntN(2))), Input: []byte{byte('a' + r.IntN(3))}}, ""
		if r.IntN(3) == 0 {
			s.Computed, s.Input, salt = true, nil, string(rune('r'+r.IntN(3)))
		}
		if r.IntN(5) == 0 {
			s.Name = fmt.Sprint("named", i)
		}
		for a := range i {
			if len(s.After) < 2 && r.IntN(4) == 0 {
				s.After = append(s.After, uint32(a))
			}
		}
		p.add(s, salt)
	}
	return p
}

// Each step of a plan that is made in another order gets the result that belongs to what it asks.
func TestMatch_AnotherOrder(t *testing.T) {
	for _, seed := range []uint64{
		1797711350359748569, 1797711747448765967, // have plans of which large parts look alike
		testkit.Seed(t),
	} {
		t.Logf("seed %d", seed)
		anotherOrder(t, rand.New(rand.NewPCG(seed, 1)))
	}
}

func anotherOrder(t *testing.T, r *rand.Rand) {
	t.Helper()
	for range 3000 {
		p := random(r)
		x := p.done(r.IntN(len(p.plan.Steps) + 1))
		q := p.shuffled(r)
		f := x.Match(q.made(), false)
		if !f.Same() || f.UnsentChanged {
			t.Fatalf("it is not known again: %+v\nwas %+v\nis %+v", f, x.Shape.Steps, q.plan.Steps)
		}
		facts := x.Facts()
		for i, was := range f.JournalStep {
			s, old := &q.plan.Steps[i], &x.Shape.Steps[was]
			in := s.Input
			if s.Computed && facts[was].Sent {
				in, _ = q.compute(i)
			}
			if facts[was].Sent && string(in) != string(facts[was].Input) || s.Kind != old.Kind || !s.Unnamed && s.Name != old.Name {
				t.Fatalf("step %d asks %s %q and is taken for %s %q", i, s.Kind, in, old.Kind, facts[was].Input)
			}
			for _, a := range s.After {
				if !slices.Contains(old.After, uint32(f.JournalStep[a])) {
					t.Fatalf("step %d comes after other steps than %d did", i, was)
				}
			}
		}
	}
}

// Ten thousand steps in another order are no work.
func TestMatch_Many(t *testing.T) {
	p := &making{plan: &Plan{Name: "p"}}
	p.plan.Steps = make([]Step, 0, 20_000)
	for i := range 10_000 {
		p.plan.Steps = append(p.plan.Steps, Step{Name: fmt.Sprint("x-", i+2), Kind: "x", Unnamed: true, Input: fmt.Append(nil, i%5000)},
			Step{Name: fmt.Sprint("y-", i+2), Kind: "y", Unnamed: true, After: []uint32{uint32(2 * i)}})
	}
	x := &PlanHistory{Shape: &Plan{Name: "p", Steps: slices.Clone(p.plan.Steps)}}
	for i := range 5000 { // turn it around, pair by pair
		k := 9999 - i
		a, b := &p.plan.Steps[2*i], &p.plan.Steps[2*k]
		a.Input, b.Input = b.Input, a.Input
	}
	began := time.Now()
	if f := x.Match(&CurrentPlan{Plan: p.plan}, false); !f.Same() {
		t.Error("it is not known again")
	}
	testkit.Measured(t, "matching 20 000 steps", time.Since(began), 5*time.Second)
}

// A step that was not sent may run elsewhere than it was to: nothing is recorded of it.
func TestRetargeted(t *testing.T) {
	for name, c := range map[string]struct {
		node, input string
		sent        int
		want        bool
	}{
		"a step that was not sent":          {"m2", "in", 0, true},
		"one that was sent":                 {"m2", "in", 1, false},
		"the same target":                   {"m1", "in", 0, false},
		"another target, and one step more": {"m2", "", 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			p, q := &making{plan: &Plan{Name: "p"}}, &making{plan: &Plan{Name: "p"}}
			p.add(Step{Kind: "bill", Node: "m1", Elsewhere: true, Input: []byte("in")}, "")
			q.add(Step{Kind: "bill", Node: c.node, Elsewhere: true, Input: []byte("in")}, "")
			if c.input == "" {
				q.add(Step{Kind: "post"}, "")
			}
			if got := p.done(c.sent).OnlyTargetsChanged(q.made()); got != c.want {
				t.Error(got)
			}
		})
	}
}

// What a handler asks for that it did not ask for before is told, in words.
func TestDiff(t *testing.T) {
	show := func(in []byte) string { return string(in) }
	was := func(sent int, steps ...Step) *PlanHistory {
		p := &making{plan: &Plan{Name: "p"}}
		for _, s := range steps {
			p.add(s, "salt")
		}
		return p.done(sent)
	}
	bill := func(in string) Step { return Step{Kind: "bill", Input: []byte(in)} }
	for name, c := range map[string]struct {
		was  *PlanHistory
		is   []Step
		want string // empty: it goes on
	}{
		"equal inputs in other bytes":           {was(2, bill("ann"), bill("bob")), []Step{bill("BOB"), bill("Ann")}, ""},
		"the input of a step that was not sent": {was(1, bill("ann"), bill("bob")), []Step{bill("carl"), bill("ann")}, ""},
		"one of several inputs":                 {was(2, bill("ann"), bill("bob")), []Step{bill("carl"), bill("ann")}, "step bill-2 (ok): had the input bob, now carl"},
		"the only input":                        {was(1, bill("1")), []Step{bill("2")}, "step bill (ok): had the input 1, now 2"},
		"of a step with a name":                 {was(1, Step{Name: "a", Kind: "bill", Input: []byte("1")}, bill("2")), []Step{bill("2"), {Name: "a", Kind: "bill", Input: []byte("3")}}, "step a (ok): had the input 1, now 3"},
		"another node":                          {was(1, Step{Kind: "bill", Node: "m1", Elsewhere: true}), []Step{{Kind: "bill", Node: "m2"}}, "step bill (ok): was to run on m1, now m2"},
		"the node that handles the run":         {was(1, Step{Kind: "bill", Node: "m1"}), []Step{{Kind: "bill", Node: "here"}}, ""},
		"a step more":                           {was(1, bill("ann")), []Step{bill("bob"), bill("ann")}, "step bill-2: new: bill, after nothing"},
		"a step less":                           {was(2, bill("ann"), bill("bob")), []Step{bill("bob")}, "step bill (ok): gone; it was bill, after nothing"},
		"another computed input":                {was(1, Step{Kind: "bill", Computed: true}), []Step{{Kind: "bill", Computed: true}}, "step bill (ok): had the input salt, now computed from other results or values"},
	} {
		t.Run(name, func(t *testing.T) {
			p := &making{plan: &Plan{Name: "p"}}
			for _, s := range c.is {
				p.add(s, "pepper")
			}
			made := p.made()
			made.Node = "here"
			f := c.was.Match(made, false)
			if f.Same() != (c.want == "") {
				t.Fatalf("%+v", f)
			}
			if got := strings.Join(c.was.Diff(made, show), "\n"); c.want != "" && got != c.want {
				t.Errorf("got\n%s\nwant\n%s", got, c.want)
			}
		})
	}
}
