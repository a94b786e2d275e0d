package main

import (
	_ "embed"
	"fmt"
	"os"
	"path"
	"strings"
)

//go:embed exceptions.txt
var libraryExceptions string

// An exception names tests that cannot hold on several processes. They still run. If it names a
// subtest, that is left out instead, and the rest of the test must pass.
type exception struct {
	pkg, tests, subtest, reason string // tests is a pattern for path.Match
}

type exceptions []exception

// loadExceptions returns those of the standard library, and those of a file unless its name is empty.
func loadExceptions(file string) (exceptions, error) {
	if file == "" {
		return parseExceptions(libraryExceptions)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	return parseExceptions(libraryExceptions + "\n" + string(text))
}

func parseExceptions(text string) (all exceptions, err error) {
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		if len(words) < 3 {
			return nil, fmt.Errorf("the exception %q needs a package, a test and a reason", strings.TrimSpace(line))
		}
		tests, subtest, _ := strings.Cut(words[1], "/")
		all = append(all, exception{words[0], tests, subtest, strings.Join(words[2:], " ")})
	}
	return all, nil
}

// find returns the exception for a test, or the zero exception.
func (all exceptions) find(pkg, test string) exception {
	for _, e := range all {
		if matches, _ := path.Match(e.tests, test); matches && e.pkg == pkg {
			return e
		}
	}
	return exception{}
}
