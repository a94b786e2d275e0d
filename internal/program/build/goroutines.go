package build

import (
	"context"
	"go/scanner"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// sourcesFormat makes `go list` print the source files outside the standard library, one a line.
const sourcesFormat = `{{if not .Standard}}{{range .GoFiles}}{{$.Dir}}/{{.}}
{{end}}{{range .CgoFiles}}{{$.Dir}}/{{.}}
{{end}}{{end}}`

// StartsGoroutines reports whether a program may start a goroutine outside the standard library.
// If not, all of it would run at home, and the plain program does the same faster. It reports false
// for a program that Go cannot load, whose errors a plain build shows sooner.
func (b *Builder) StartsGoroutines(ctx context.Context, targets []string) bool {
	if hasVersion(targets) || b.flag("overlay") != "" || b.flag("toolexec") != "" || b.flag("json") != "" {
		return true // `go list` would not tell which files are compiled
	}

	// Most programs show it in package main, which saves the time of `go list`.
	if slices.ContainsFunc(b.localSources(targets), fileStartsGoroutines) {
		return true
	}

	list := b.command(ctx, Plain, slices.Concat([]string{"list", "-deps", "-f", sourcesFormat}, b.config.Flags, targets)...)
	files, err := list.Output()
	if err != nil {
		return false
	}
	return slices.ContainsFunc(strings.FieldsFunc(string(files), func(r rune) bool { return r == '\n' }), fileStartsGoroutines)
}

// localSources returns the Go files that targets name by path, regardless of build constraints.
func (b *Builder) localSources(targets []string) (files []string) {
	for _, target := range targets {
		if strings.HasSuffix(target, ".go") {
			files = append(files, b.resolve(target))
		} else if isLocal(target) {
			matches, _ := filepath.Glob(filepath.Join(b.resolve(target), "*.go"))
			files = append(files, matches...)
		}
	}
	return slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") })
}

func fileStartsGoroutines(name string) bool {
	source, _ := os.ReadFile(name) // the build reports what cannot be read
	return startsGoroutines(source)
}

// startsGoroutines reports whether source has a go statement or uses a method Go, as of WaitGroup.
func startsGoroutines(source []byte) bool {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)

	for previous := token.ILLEGAL; previous != token.EOF; {
		_, next, text := s.Scan()
		if next == token.GO || previous == token.PERIOD && text == "Go" {
			return true
		}
		previous = next
	}
	return false
}
