package check

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"
)

// Package conformance follows the advice, and runs the result. This test also shows what is not advised.
func TestCopies_Advice(t *testing.T) {
	archive, settings := readServer(t, "advice")
	findings, err := checkArchive(t, archive, Options{Copies: settings})
	if err != nil {
		t.Fatal(err)
	}

	got := map[int]string{}
	var suggested []string
	for _, f := range findings {
		if f.Kind == Root {
			suggested = append(suggested, f.Name)
		} else if f.Kind != Shared && f.Kind != Own {
			got[f.Line] += fmt.Sprintf("%s %s: %s", f.Code, f.Kind, f.Do)
		}
	}
	for i, line := range strings.Split(string(archive.Files[0].Data), "\n") {
		if _, want, _ := strings.Cut(line, "// want "); got[i+1] != want {
			t.Errorf("main.go:%d:\n got %s\nwant %s", i+1, got[i+1], want)
		}
	}

	// The root has two more names, main.newApp and main.newApp.a, which would share nothing new.
	if want := []string{"main.waitingMu", "main.waiting", "main.sample", "main.index", "main.served", "main.lastID"}; !slices.Equal(suggested, want) {
		t.Errorf("suggested %v; want %v", suggested, want)
	}
}

func TestCopies_AdviceHasOnlyNamesThatTheBuildAccepts(t *testing.T) {
	const text = `-- main.go --
package main
var requests chan int
var stock int
func main() {
	for serial := 0; ; serial++ {
		go println(<-requests, stock, serial)
	}
}
var stats struct{ hits int }
func init() { go func() { for range requests { stats.hits++ } }() }
`
	findings, err := checkArchive(t, txtar.Parse([]byte(text)), Options{Copies: &Copies{Roots: []string{"main.stock"}}})
	var names []string
	for _, f := range findings {
		if f.Kind == Differs && !strings.Contains(f.Do, "in own") {
			names = append(names, f.Name)
		}
	}
	if want := []string{"main.main.serial", "main.stats.hits"}; err != nil || !slices.Equal(names, want) {
		t.Errorf("got %v, %v; want %v without the advice to list them", findings, err, want)
	}
}
