package blackboard

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/distgear/distgear"
)

func wantRefused[T any](t *testing.T, b *Board, zero, v T, want string) {
	t.Helper()
	const level = Level[any]("value")
	typed := Level[T](level)
	id := post(t, b, typed, Hypothesis[T]{Value: zero})[0]

	for name, change := range map[string]func(*Tx){
		"Post":        func(tx *Tx) { typed.Post(tx, Hypothesis[T]{Value: v}) },
		"Change":      func(tx *Tx) { typed.Change(tx, Hypothesis[T]{ID: id, Value: v}) },
		"Post as any": func(tx *Tx) { level.Post(tx, Hypothesis[any]{Value: v}) },
	} {
		err := b.Update(t.Context(), func(tx *Tx) error { change(tx); return nil })
		if !errors.Is(err, distgear.ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s of a %T: %v", name, v, err)
		}
	}
}

func TestLevel_ValuesThatWouldBeLost(t *testing.T) {
	type price struct{ cents int }
	type reading struct {
		time.Time
		Celsius float64
	}
	b := alone(t)
	wantRefused(t, b, price{}, price{500}, ".cents is set")
	wantRefused(t, b, reading{}, reading{time.Now(), 21}, "without Celsius")
	wantRefused(t, b, nil, errors.New("no room"), "would not arrive")
}

func TestLevel_ChangeKeepsUnknownFields(t *testing.T) {
	type older struct{ Count int }
	type newer struct {
		Note  string
		Count int
	}
	b := alone(t)
	id := post(t, b, Level[newer]("item"), Hypothesis[newer]{Value: newer{"keep", 1}})[0]

	// The first change writes what is there, and so makes no event.
	for count := 1; count <= 2; count++ {
		update(t, b, func(tx *Tx) { Level[older]("item").Change(tx, Hypothesis[older]{ID: id, Value: older{count}}) })
	}

	if found := find(t, b, Level[newer]("item")); len(found) != 1 || found[0].Value != (newer{"keep", 2}) {
		t.Errorf("%+v", found)
	}
	run(t, b, configOf(echo()))
	if changes := records(t, b, Changed); len(changes) != 1 {
		t.Errorf("%d events of a change, want 1", len(changes))
	}
}

func TestLevel_TellsAddedFromRenamed(t *testing.T) {
	type first struct {
		Note string `json:",omitempty"`
	}
	type added struct {
		Note string    `json:",omitempty"`
		Due  time.Time `json:",omitzero"`
		Text string
	}
	type renamed struct {
		Tags []string `json:",omitempty"`
	}
	type unmarkable struct {
		Host netip.Addr `json:",omitzero"`
	}
	b := alone(t)
	id := post(t, b, Level[added]("item"), Hypothesis[added]{Value: added{Text: "a"}})[0]

	wantMisfit := func(get func(*Tx) error) {
		t.Helper()
		if err := b.Update(t.Context(), get); !errors.Is(err, distgear.ErrInvalid) {
			t.Errorf("a renamed field: %v", err)
		}
	}
	wantMisfit(func(tx *Tx) error { _, _, err := Level[renamed]("item").Get(tx, id); return err })
	wantMisfit(func(tx *Tx) error { _, _, err := Level[unmarkable]("item").Get(tx, id); return err })

	find(t, b, Level[first]("item"))
	update(t, b, func(tx *Tx) { Level[first]("item").Change(tx, Hypothesis[first]{ID: id, Value: first{"b"}}) })
	if found := find(t, b, Level[added]("item")); len(found) != 1 || found[0].Value != (added{Note: "b", Text: "a"}) {
		t.Errorf("%+v", found)
	}

	// The mark of an empty field does not outlast a write under its other name.
	id = post(t, b, Level[first]("other"), Hypothesis[first]{})[0]
	update(t, b, func(tx *Tx) {
		Level[renamed]("other").Change(tx, Hypothesis[renamed]{ID: id, Value: renamed{[]string{"a"}}})
	})
	wantMisfit(func(tx *Tx) error { _, _, err := Level[first]("other").Get(tx, id); return err })
}
