package check

import (
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

func findingsWithCode(t *testing.T, server, code string, change func(*Copies)) []Finding {
	t.Helper()
	archive, settings := readServer(t, server)
	change(settings)
	findings, err := checkArchive(t, archive, Options{Copies: settings})
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(findings, func(f Finding) bool { return f.Code != code })
}

func TestCopies_SettingsOfEveryType(t *testing.T) {
	var got []string
	for _, f := range findingsWithCode(t, "meaning", "stored-setting", func(*Copies) {}) {
		got = append(got, strings.TrimPrefix(f.Name, "main.server."))
	}
	want := strings.Fields("main.blocked main.quota.sizes secret admins prices staff digest ends limit motto aliases")
	if !slices.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
}

// Package conformance runs a server whose moment is a root.
func TestCopies_DurationsSinceAnOwnMoment(t *testing.T) {
	testkit.Long(t, "it type-checks much of the standard library")
	var advised []string
	for _, f := range findingsWithCode(t, "meaning", "private-clock", func(*Copies) {}) {
		remedy, _, _ := strings.Cut(f.Do, ";")
		if f.Kind != Wrong {
			t.Errorf("%v is not wrong", f)
		}
		advised = append(advised, strings.TrimSuffix(strings.TrimPrefix(remedy, "add "), " to roots"))
	}
	if want := []string{"main.began", "main.epoch", "main.watch", "main.main.opened"}; !slices.Equal(advised, want) {
		t.Fatalf("advised the roots %v; want %v", advised, want)
	}

	for _, follow := range []func(*Copies){
		func(c *Copies) { c.Roots = append(c.Roots, advised...) },
		func(c *Copies) {
			c.Own = []string{"main.began", "main.epoch", "main.stopwatch.zero", "main.main.opened"}
		},
	} {
		if left := findingsWithCode(t, "meaning", "private-clock", follow); len(left) > 0 {
			t.Errorf("the advice leaves %v", left)
		}
	}
}
