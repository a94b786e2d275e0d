package gateway

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "write the routes in docs/reference/http.md anew")

// TestReference: docs/reference/http.md lists the routes of the OpenAPI document.
func TestReference(t *testing.T) {
	path := filepath.Join("..", "docs", "reference", "http.md")
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, found := strings.Cut(string(page), "`make pages` -->\n")
	_, after, ends := strings.Cut(rest, "<!-- end of routes -->")
	if !found || !ends {
		t.Fatal("docs/reference/http.md has no place for the routes")
	}

	want := before + "`make pages` -->\n" + routeTables() + "<!-- end of routes -->" + after
	if *rewrite {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil { //nolint:gosec // a page
			t.Fatal(err)
		}
	} else if want != string(page) {
		t.Error("docs/reference/http.md is not up to date: run make pages")
	}
}

// routeTables returns a table for each tag of the document.
func routeTables() string {
	var b strings.Builder
	paths := at(document(), "paths").(object)
	names := make([]string, 0, len(paths))
	for path := range paths {
		names = append(names, path)
	}
	slices.Sort(names)

	for _, tag := range at(document(), "tags").([]any) {
		name := tag.(object)["name"]
		fmt.Fprintf(&b, "\n### %s\n\n| route | what it does |\n|---|---|\n", name)
		for _, path := range names {
			for _, method := range []string{"get", "post", "delete"} {
				op, ok := paths[path].(object)[method].(object)
				if ok && slices.Contains(op["tags"].([]any), name) {
					fmt.Fprintf(&b, "| `%s %s` | %s |\n", strings.ToUpper(method), path, op["summary"])
				}
			}
		}
	}
	return b.String() + "\n"
}
