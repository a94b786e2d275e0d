package members

import (
	"slices"
	"strconv"
	"testing"
	"time"
)

func TestTraits_TellReleasesFromStrangers(t *testing.T) {
	mail := Traits{Program: "shop", Package: "shop/mail", Type: "Mail", Shape: "[text to]"}
	text := Traits{Program: "shop", Shape: "string", Result: "string"}

	for _, c := range []struct {
		name                      string
		first, second             Traits
		besideFirst, besideSecond string // another handler of each member; empty: none
		refused                   bool
	}{
		{"a field is added", mail, Traits{"shop", "shop/mail", "Mail", "[cc text to]", ""}, "", "", false},
		{"the type is renamed", mail, Traits{"shop", "shop/mail", "Letter", "[text to]", ""}, "order", "", false},
		{"both", mail, Traits{"shop", "shop/mail", "Letter", "[cc text to]", ""}, "order", "order", false},
		{"the module is renamed", mail, Traits{"store", "store/mail", "Mail", "[text to]", ""}, "order", "order", false},
		{"the module is renamed, and a field is added", mail, Traits{"store", "store/mail", "Mail", "[cc text to]", ""}, "", "", false},
		{"another service takes the handler's package", mail, Traits{"mailer", "shop/mail", "Mail", "[text to]", ""}, "order", "bounce", false},
		{"the binary of a plain handler is renamed", text, Traits{Program: "store", Shape: "string"}, "order", "", false},
		{"the handler moves to another package, and the type is renamed", mail, Traits{"shop", "shop/post", "Letter", "[text to]", ""}, "", "", false},
		{"both, and a field is added", mail, Traits{"shop", "shop/post", "Letter", "[cc text to]", ""}, "order", "order", false},
		{"the result changes", text, Traits{Program: "shop", Shape: "string", Result: "object"}, "order", "", false},
		{"the name is shared", mail, Traits{}, "order", "page", false},

		{"another team's package in one binary", mail, Traits{"shop", "shop/page", "Alarm", "[severity text to]", ""}, "", "", true},
		{"another team's only plain handler", text, Traits{Program: "ops", Shape: "string", Result: "number"}, "", "", true},
		{"another team in one binary", mail, Traits{"shop", "shop/mail", "Alarm", "[severity text to]", ""}, "order", "", true},
		{"another team's only handler", mail, Traits{"ops", "ops/page", "Alarm", "[severity text to]", ""}, "", "", true},
		{"another team's type of the same name", mail, Traits{"ops", "ops/page", "Mail", "[pager]", ""}, "order", "page", true},
		{"another team's equal type", mail, Traits{"ops", "ops/page", "Mail", "[text to]", ""}, "order", "page", true},
		{"another team's plain handler", text, Traits{Program: "ops", Shape: "string"}, "order", "page", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			now := time.Unix(1000, 0)
			m := New(Config{TTL: time.Second}, now)
			join := func(name string, life uint64, traits Traits, beside string) error {
				kinds := []string{"notify", traits.Kind("notify")}
				if beside != "" {
					kinds = append(kinds, beside, traits.Kind(beside))
				}
				_, _, err := m.Join(now, Request{Name: name, Life: life, Kinds: kinds})
				return err
			}

			if err := join("first", 1, c.first, c.besideFirst); err != nil {
				t.Fatal(err)
			}
			if err := join("second", 2, c.second, c.besideSecond); (err != nil) != c.refused {
				t.Errorf("the second member's error: %v; want a refusal: %v", err, c.refused)
			}
		})
	}
}

// Two handlers that are unrelated.
var (
	mailKinds  = []string{Traits{Program: "shop", Type: "Mail", Shape: "[to]"}.Kind("notify"), "notify"}
	alarmKinds = []string{Traits{Program: "ops", Type: "Alarm", Shape: "[severity to]"}.Kind("notify"), "notify"}
)

func TestTraits_OfALostMemberOutlastItsHub(t *testing.T) {
	var roster, restored Roster
	roster.KeepHolders(func([]string) bool { return true })
	shop := Member{Name: "shop", Life: 1, Incarnation: 1, State: Alive, Kinds: mailKinds}
	lost := shop
	lost.State = Lost
	roster.Apply(&Decisions{Changes: []Changed{{Version: 1, Member: shop}, {Version: 2, Member: lost}, {Version: 3, Member: lost, Dropped: true}}})
	if err := restored.Restore(roster.AppendBinary(nil)); err != nil {
		t.Fatal(err)
	}

	for _, hasWork := range []bool{true, false} {
		now := time.Unix(1000, 0)
		m := FromRoster(Config{HasWork: func([]string) bool { return hasWork }}, now, restored.Clone())
		if _, _, err := m.Join(now, Request{Name: "ops", Life: 2, Kinds: alarmKinds}); (err != nil) != hasWork {
			t.Errorf("with work: %v; the error: %v", hasWork, err)
		}
	}
}

func TestTraits_AMemberThatWasCutOffLosesATakenName(t *testing.T) {
	now := time.Unix(1000, 0)
	m := New(Config{TTL: time.Second}, now)
	shop := Request{Name: "shop", Life: 1, Kinds: mailKinds}
	if _, _, err := m.Join(now, shop); err != nil {
		t.Fatal(err)
	}
	for range 50 {
		now = now.Add(100 * time.Millisecond)
		m.Tick(now)
	}

	if _, _, err := m.Join(now, Request{Name: "ops", Life: 2, Kinds: alarmKinds}); err != nil {
		t.Fatal(err)
	}
	if _, _, err := m.Join(now, shop); err == nil {
		t.Error("the lost member has joined again beside an unrelated handler")
	}
}

func TestTraits_OfAnEarlierProcessWithTheSameNameCountWhileItHasWork(t *testing.T) {
	for _, hasWork := range []bool{true, false} {
		now := time.Unix(1000, 0)
		m := New(Config{HasWork: func([]string) bool { return hasWork }}, now)
		if _, _, err := m.Join(now, Request{Name: "app", Life: 1, Kinds: mailKinds}); err != nil {
			t.Fatal(err)
		}
		if _, _, err := m.Join(now, Request{Name: "app", Life: 2, Kinds: alarmKinds}); (err != nil) != hasWork {
			t.Errorf("with work: %v; the error: %v", hasWork, err)
		}
	}
}

func TestTraits_AMemberThatResumesLosesANameThatWasTakenAtTheNewHub(t *testing.T) {
	for _, rivalResumes := range []bool{true, false} {
		now := time.Unix(1000, 0)
		m := New(Config{TTL: time.Second}, now)
		now = now.Add(time.Millisecond)
		if _, _, err := m.Join(now, Request{Name: "ops", Life: 2, Kinds: alarmKinds, Resume: rivalResumes}); err != nil {
			t.Fatal(err)
		}
		if _, _, err := m.Join(now, Request{Name: "shop", Life: 1, Kinds: mailKinds, Resume: true}); (err == nil) != rivalResumes {
			t.Errorf("the earlier hub has judged both: %v; the error: %v", rivalResumes, err)
		}
	}
}

func TestTraits_AreRememberedAmongAnyNumberOfNames(t *testing.T) {
	now := time.Unix(1000, 0)
	m := New(Config{HasWork: func(names []string) bool { return slices.Contains(names, "notify") }}, now)
	joinAndEnd := func(life uint64, kinds []string) {
		if _, _, err := m.Join(now, Request{Name: "node" + strconv.FormatUint(life, 10), Life: life, Kinds: kinds}); err != nil {
			t.Fatal(err)
		}
		m.End(now, life)
	}

	const perLife = 100
	for life := range uint64(2 * holdersPerSweep / perLife) {
		var kinds []string
		for i := range uint64(perLife) {
			kinds = append(kinds, Traits{}.Kind(strconv.FormatUint(life*perLife+i, 10)))
		}
		joinAndEnd(life+10, kinds)
		if life == holdersPerSweep/perLife {
			joinAndEnd(1, mailKinds)
		}
	}

	if _, _, err := m.Join(now, Request{Name: "ops", Life: 2, Kinds: alarmKinds}); err == nil {
		t.Error("an unrelated handler has got a name that has work")
	}
	if len(m.holders) > holdersPerSweep {
		t.Errorf("%d names are remembered, of which one has work", len(m.holders))
	}
}
