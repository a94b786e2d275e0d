package check

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

// readServer returns an archive, and the settings in its comment.
func readServer(t *testing.T, name string) (*txtar.Archive, *Copies) {
	t.Helper()
	archive, err := txtar.ParseFile(filepath.Join("testdata", "copies_"+name+".txtar"))
	if err != nil {
		t.Fatal(err)
	}

	lists := map[string][]string{}
	for line := range strings.Lines(string(archive.Comment)) {
		key, entries, _ := strings.Cut(line, ":")
		lists[key] = strings.Fields(entries)
	}
	return archive, &Copies{Roots: lists["roots"], Own: lists["own"], Shared: lists["shared"]}
}

// The archives are read as in TestRules. Verdicts and suggestions need no comment.
func TestCopies_Rules(t *testing.T) {
	for _, name := range []string{"private", "shared", "stores"} {
		t.Run(name, func(t *testing.T) {
			archive, settings := readServer(t, name)
			compareWithComments(t, archive, Options{Packages: []string{"./..."}, Copies: settings})
		})
	}
}

// TestCopies_Rules shows that the archive's roots leave nothing to report.
func TestCopies_SuggestsRootsThatLeaveNoFinding(t *testing.T) {
	archive, settings := readServer(t, "stores")
	findings, err := checkArchive(t, archive, Options{Copies: &Copies{}})
	if err != nil {
		t.Fatal(err)
	}

	var suggested []string
	for _, f := range findings {
		if f.Kind != Root {
			t.Errorf("unexpected %v", f)
		}
		suggested = append(suggested, f.Name)
	}
	if !slices.Equal(suggested, settings.Roots) {
		t.Errorf("suggested %v; want %v", suggested, settings.Roots)
	}
}

func TestCopies_Kinds(t *testing.T) {
	const text = `-- main.go --
package main
import "sync/atomic"
var total int64
var nextID, ticket atomic.Int64
var requests chan int
func draw() int64 { return ticket.Add(1) }
func main() {
	go func() { for range requests { println(draw()) } }()
	for range requests { total = nextID.Add(1) }
}
`
	for _, c := range []struct {
		settings Copies
		want     string
	}{
		{Copies{Roots: []string{"main.total"}}, "shared wrong root differs root refused"},
		{Copies{Roots: []string{"main.total"}, Own: []string{"main.nextID", "main.ticket"}, Unlocked: true}, "shared"},
	} {
		findings, err := checkArchive(t, txtar.Parse([]byte(text)), Options{Copies: &c.settings})
		var kinds []string
		for _, f := range findings {
			kinds = append(kinds, string(f.Kind))
		}
		if err != nil || strings.Join(kinds, " ") != c.want {
			t.Errorf("%+v: got %v, %v; want %s", c.settings, findings, err, c.want)
		}
	}
}

// The advice for a setting would give each copy a counter of its own. None of these changes counts as serving.
func TestCopies_ACounterIsNoSetting(t *testing.T) {
	const text = `-- go.mod --
module example
go 1.25
require example.com/tally v1.0.0
-- main.go --
package main
import "example.com/tally"
func main() { tally.Configure(80); go func() { for range make(chan int) {} }(); tally.Next() }
-- vendor/modules.txt --
# example.com/tally v1.0.0
## explicit; go 1.25
example.com/tally
-- vendor/example.com/tally/tally.go --
package tally
import "sync/atomic"
type counter struct {
	port, hits, bytes, stock, serial int64
	path string
}
var all counter
func Configure(port int64) { all.port = port + 1; all.path += "/" }
func Next() { all.hits++ }
func (c *counter) ByReflection(n int64) { c.bytes += n; c.stock = c.stock - n; atomic.AddInt64(&c.serial, 1) }
`
	findings, err := checkArchive(t, txtar.Parse([]byte(text)), Options{Copies: &Copies{Roots: []string{"tally.all"}}})
	var got []string
	for _, f := range findings {
		if f.Code == "stored-setting" {
			got = append(got, f.Name)
		}
	}
	if want := []string{"tally.counter.port", "tally.counter.path"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v; want %v", got, err, want)
	}
}

func TestCopies_NeedAMainPackage(t *testing.T) {
	_, err := checkArchive(t, txtar.Parse([]byte("-- lib.go --\npackage lib\n")), Options{Copies: &Copies{}})
	if err == nil || !strings.Contains(err.Error(), "main package") {
		t.Errorf("got %v", err)
	}
}

// Choose would not take a constructor that start-up may skip, but a user can name one. Its value is shared under each
// name that it gets, unless the program makes several, or has another value in its place.
func TestCopies_ARootThatStartUpMaySkip(t *testing.T) {
	const text = `-- main.go --
package main
import ("net/http"; "os"; "sync/atomic")
var laps, pits *atomic.Int64
func newLaps() *atomic.Int64 { return new(atomic.Int64) }
func main() {
	if len(os.Args) > 1 {
		START
	}
	http.ListenAndServe("", http.HandlerFunc(func(http.ResponseWriter, *http.Request) { laps.Add(1); pits.Add(1) }))
}
`
	for start, want := range map[string]string{
		"laps, pits = newLaps(), new(atomic.Int64)":                  "main.pits",
		"laps, pits = newLaps(), newLaps()":                          "main.laps main.pits",
		"laps = newLaps() } else { laps = new(atomic.Int64)":         "main.laps main.pits",
		"l := newLaps(); laps = l } else { laps = new(atomic.Int64)": "main.laps main.pits",
	} {
		archive := txtar.Parse([]byte(strings.Replace(text, "START", start, 1)))
		findings, err := checkArchive(t, archive, Options{Copies: &Copies{Roots: []string{"main.newLaps"}}})
		var private []string
		for _, f := range findings {
			if f.Code == "private-state" {
				private = append(private, f.Name)
			}
		}
		if err != nil || strings.Join(private, " ") != want {
			t.Errorf("with %s: %v are private, %v; want %s", start, private, err, want)
		}
	}
}
