package main

import (
	"strings"
	"testing"
)

func TestAffected(t *testing.T) {
	packages := map[string]pkg{
		".":       {imports: []string{"middle"}},
		"leaf":    {},
		"middle":  {imports: []string{"leaf"}},
		"user":    {testImports: []string{"leaf"}, testText: `os.ReadFile("../docs/page.md")`},
		"above":   {imports: []string{"user"}},
		"example": {testImports: []string{"."}},
		treeTests: {},
	}

	for _, c := range []struct{ changed, direct, importers string }{
		{"leaf/leaf.go", "internal/test/deps leaf", "middle user . example"},
		{"leaf/_src/runtime/added.go", "internal/test/deps leaf", "middle user . example"},
		{"leaf/leaf_test.go", "internal/test/deps leaf", ""},
		{"leaf/testdata/program/main.go", "internal/test/deps leaf", ""},
		{"leaf/leaf.go middle/middle.go", "internal/test/deps leaf middle", ". user example"},
		{"node.go", ". internal/test/deps", "example"},
		{"testdata/golden", ". internal/test/deps", ""},
		{"docs/page.md", "internal/test/deps user", ""},
		{"Makefile", "internal/test/deps", ""},
		{"go.mod", "internal/test/deps", ". above example leaf middle user"},
	} {
		direct, importers := affected(packages, strings.Fields(c.changed))
		if strings.Join(direct, " ") != c.direct || strings.Join(importers, " ") != c.importers {
			t.Errorf("%s: got %v and %v, want %q and %q", c.changed, direct, importers, c.direct, c.importers)
		}
	}
}
