package roots

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestMark_RenewsOffers(t *testing.T) {
	for body, want := range map[string]bool{
		"for { out <- n }": true,
		"for { out <- len(s.queue) - 1 // a comment\n }":        true,
		"for { select { case out <- next(): case <-in: } }":     true,
		"for { L: select { case out <- n: break L } }":          true,
		"go func() { for { out <- n } }()":                      true,
		"out <- n":                                              false,
		"for { out <- next() }":                                 false, // a second call would skip a value
		"for { out <- true }":                                   false,
		"for { select { case out <- n: default: } }":            false,
		"for { select { case <-in: case out <- struct{}{}: } }": false,
	} {
		source := "package main\nvar n int\nfunc run() { " + body + " }\n"
		path := filepath.Join(t.TempDir(), "main.go")
		if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
			t.Fatal(err)
		}

		files, err := Mark([]Package{{ImportPath: "shop", Name: "main", Dir: filepath.Dir(path), GoFiles: []string{"main.go"}}}, Names{Roots: []string{"main.n"}})
		if err == nil {
			_, err = parser.ParseFile(token.NewFileSet(), "", files[path], 0)
		}
		if err != nil || strings.Contains(string(files[path]), "DGUntilJoin") != want {
			t.Errorf("%s: %v; want renewal %t in\n%s", body, err, want, files[path])
		}
	}
}
