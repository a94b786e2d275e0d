package main

import (
	"regexp"
	"strings"
	"testing"
)

func TestInsertPauses(t *testing.T) {
	// ‹ marks a pause before a statement, › one after it, and « a deferred one.
	const marked = `package p

func f() {
	‹mu.Lock()
	«defer mu.Unlock()
	count++
	close(done)› // comment
	go func() {‹ out <- 1› }()›
	‹select {
	case <-done:‹
		v := <-in›
	default:
	}
}
`
	source := strings.NewReplacer("‹", "", "›", "", "«", "").Replace(marked)
	want := strings.NewReplacer("package p", "package p"+pauseImport, "‹", "P;", "›", ";P", "«", "defer P;").Replace(marked)

	paused, changed, err := insertPauses("p.go", []byte(source))
	got := regexp.MustCompile(`jitterpause\.At\(\d+\)`).ReplaceAllString(string(paused), "P")
	if got != want || !changed || err != nil {
		t.Fatalf("got %t, %v:\n%s\nwant:\n%s", changed, err, got, want)
	}
}

func TestInsertPauses_NothingSynchronizes(t *testing.T) {
	if _, changed, err := insertPauses("p.go", []byte("package p\n\nfunc f() { g() }\n")); changed || err != nil {
		t.Fatal(changed, err)
	}
}
