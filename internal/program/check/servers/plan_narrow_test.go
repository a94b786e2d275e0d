package servers

import (
	"slices"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/distgear/distgear/internal/program/check/finding"
)

// twoModes has the state of a mode that may be switched off, and two names for the state that is in use.
const twoModes = `-- go.mod --
module example
go 1.25
-- main.go --
package main

import (
	"net/http"
	"os"
	"sync"
)

type store struct {
	mu    sync.Mutex
	items map[string]bool
}

func newStore() *store { return &store{items: map[string]bool{}} }

func (s *store) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.items[r.URL.Path] = true
}

var (
	peersMu sync.Mutex
	peers   []string
)

func main() {
	s := newStore()
	http.Handle("/", s)
	if len(os.Args) > 1 {
		http.HandleFunc("/join", func(_ http.ResponseWriter, r *http.Request) {
			peersMu.Lock()
			defer peersMu.Unlock()
			peers = append(peers, r.Host)
		})
	}
	http.ListenAndServe(":80", nil)
}
`

func TestPlan_RetreatsFromTheSource(t *testing.T) {
	s, err := NewServer(loadArchive(t, txtar.Parse([]byte(twoModes))))
	if err != nil {
		t.Fatal(err)
	}
	changes := parseChanges("field:main.store.items")
	expect := func(plan *Plan, want ...string) {
		t.Helper()
		if got := plan.Copies().Roots; !slices.Equal(got, want) {
			t.Errorf("the roots are %q, want %q", got, want)
		}
	}
	expect(s.Plan(changes), "main.peersMu", "main.peers", "main.main.s")

	narrow := s.NarrowPlan(changes)
	expect(narrow, "main.main.s")
	if described := describeRemarks(narrow.Findings); !slices.ContainsFunc(narrow.Findings, func(f finding.Finding) bool { return f.Name == "main.peers" && f.IsFault() }) {
		t.Errorf("a narrow plan does not report the state that it leaves out: %s", described)
	}

	s.RuleOut("main.main.s")
	expect(s.NarrowPlan(changes), "main.newStore")
}
