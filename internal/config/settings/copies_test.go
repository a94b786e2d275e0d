package settings

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestFill_Renamed(t *testing.T) {
	for _, text := range []string{
		"main.A.x=main.A.y,main.B=main.C",
		"main.A.x = main.A.y; main.B =main.C main.B=main.C",
		"[main.A.x -> main.A.y, main.B => main.C]",
		"{main.A.x: main.A.y, main.B: main.C}",
		"\n  main.A.x: main.A.y\n  main.B: main.C",
		"\n- main.A.x: main.A.y\n- main.B = main.C",
	} {
		var s Settings
		if err := s.Fill(write(t, "renamed: "+text)); err != nil || !slices.Equal(s.Copies.Renamed, []string{"main.A.x=main.A.y", "main.B=main.C"}) {
			t.Errorf("%q: %q, %v", text, s.Copies.Renamed, err)
		}
	}
}

func TestFill_RenamedPackages(t *testing.T) {
	entries := []string{"store=shelf", "main=example.com/shop/carts", "gopkg.in/yaml.v3=go.yaml.in/yaml/v3"}
	var s Settings
	if err := s.Fill(write(t, "renamed: "+strings.Join(entries, ", "))); err != nil || !slices.Equal(s.Copies.Renamed, entries) {
		t.Errorf("%q, %v", s.Copies.Renamed, err)
	}
}

func TestFill_StoredNames(t *testing.T) {
	names := []string{
		"main.Cart", "main.main.srv", "main.(*T).M", "main.f.func_0a1b", "main.Größe.wert", "example.com/my-shop/v2/store.Item.price",
		"gopkg.in/yaml.v3.Node", "main.Set[map[string]*a/b.C].items", "main.(*Set[...]).Add",
		"std.unnamed@77ab-7248544", "main.row#1f2e", "main.member#-1", "stored.n123",
	}
	var s Settings
	if err := s.Fill(write(t, "dropped: "+strings.Join(names, ", "))); err != nil || !slices.Equal(s.Copies.Dropped, names) {
		t.Errorf("%q, %v", s.Copies.Dropped, err)
	}
}

func TestFill_Inherit(t *testing.T) {
	want := []string{"defer leave since join in main.chat.listen", "timer in a.com/b.f"}
	for _, text := range []string{
		"defer leave since join in main.chat.listen, timer in a.com/b.f",
		"[Defer  leave() SINCE join In main.(*chat).listen, TIMER in a.com/b.f, timer in a.com/b.f]",
		"\r\n  - defer\tleave since join in main.chat.listen \r\n  - 'timer in a.com/b.f'\r\n",
		"|\n  defer leave since join in main.chat.listen\n\n  timer in a.com/b.f;\n",
		"\n  defer leave since join in main.chat.listen\n  timer in a.com/b.f",
	} {
		var s Settings
		if err := s.Fill(write(t, "inherit: "+text)); err != nil || !slices.Equal(s.Copies.Inherit, want) {
			t.Errorf("%q: %q, %v", text, s.Copies.Inherit, err)
		}
	}
}

func TestFill_FaultsOfCopies(t *testing.T) {
	for text, want := range map[string]string{
		"dropped: coupon":                         `line 1: dropped: "coupon" is not the full name`,
		"dropped: main.Cart.*":                    "is not the full name",
		"added: main.A=main.B":                    "is not the full name",
		"empty: pages":                            "is not the full name",
		"added: {main.A: x}":                      "line 1: added",
		"renamed: main.A main.B":                  "want the old name",
		"renamed: main.A=":                        "want the old name",
		"renamed: {main.A: {x: y}}":               "want the old name",
		"renamed: main.A=main.B=main.C":           "want the old name",
		"renamed: main.A.x=y":                     `"y" is not the full name`,
		"renamed: main.A=main.A":                  "to itself",
		"renamed: main.A=main.B, main.A=main.C":   "two new names",
		"dropped: main.A\nrenamed: main.A=main.B": "line 2: main.A is both renamed and dropped",
		"hidden: main.A\nshown: main.A":           "line 2: main.A is both hidden and shown",
		"inherit: leave":                          "line 1: inherit: \"leave\": want KIND",
		"inherit: defer a b in main.f":            "want KIND",
		"inherit: run leave in main.f":            "the first word must be",
		"inherit: defer leave(x) in main.f":       "a word must be",
		"inherit: after in main.f":                "want a name from the statement",
		"inherit: with a since b in main.f":       "takes no since",
		"inherit: go run in serve":                "with its package",
		"lease: 1ms":                              "want 200ms to",
		"lease: 48h":                              "want 200ms to",
		"lease: soon":                             "line 1: lease: ",
		"state: [a, b]":                           "want one value",
	} {
		if err := new(Settings).Fill(write(t, text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}

func TestFill_StateAndLease(t *testing.T) {
	file := write(t, "state: shop\nlease: 5s\n")
	t.Setenv("DISTGEAR_LEASE", "20s")
	for _, variable := range []string{"DISTGEAR_RUN", "DISTGEAR_STATE"} {
		t.Setenv(variable, " of "+variable)
		var s Settings
		if err := s.Fill(file); err != nil || s.State != "of "+variable || s.Lease != 20*time.Second || s.Warnings != nil {
			t.Errorf("filled %+v, %v", s, err)
		}
	}

	if s, err := OfFile(file); err != nil || s.State != "shop" || s.Lease != 5*time.Second {
		t.Errorf("the file alone: %+v, %v", s, err)
	}
}
