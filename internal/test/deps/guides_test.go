package deps

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// exampleOutput matches the checked output at the end of an example function.
var exampleOutput = regexp.MustCompile(`\t// Output:\n((?:\t// .*\n)+)`)

// asProgram returns a file with one example as the program that a reader can save and run, which is
// how package go/doc shows it too.
func asProgram(source string) string {
	source = regexp.MustCompile(`^package \w+_test\n`).ReplaceAllString(source, "package main\n")
	source = regexp.MustCompile(`(?m)^func Example\w*\(\)`).ReplaceAllString(source, "func main()")
	return exampleOutput.ReplaceAllString(source, "")
}

// TestFirstPrograms: the README or a guide lists its first program whole, followed by the output that
// go test checks. So the program is compiled and run without a test binary of its own.
func TestFirstPrograms(t *testing.T) {
	for page, example := range map[string]string{
		"README.md":                 "examples/tests/example_trip_test.go",
		"docs/library/executors.md": "examples/tests/example_executor_test.go",
		"docs/library/objects.md":   "examples/tests/example_shared_test.go",
	} {
		source := readText(t, example)
		output := exampleOutput.FindStringSubmatch(source)
		if output == nil {
			t.Fatalf("%s has no checked output", example)
		}

		want := "```go\n" + asProgram(source) + "```\n\n```\n$ go run .\n" + strings.ReplaceAll(output[1], "\t// ", "") + "```"
		if !strings.Contains(readText(t, page), want) {
			t.Errorf("%s lacks the program of %s with its output:\n%s", page, example, want)
		}
	}
}

// TestRecipes: the files that docs/internals/recipes.md sends a contributor to exist.
func TestRecipes(t *testing.T) {
	paths := regexp.MustCompile("`([\\w/]+\\.(?:go|md|json|txtar))`").FindAllStringSubmatch(readText(t, "docs/internals/recipes.md"), -1)
	if len(paths) < 30 {
		t.Fatalf("only %d files were found: does the pattern still fit the page?", len(paths))
	}
	for _, path := range paths {
		if _, err := os.Stat(filepath.Join(root, filepath.FromSlash(path[1]))); err != nil {
			t.Error(err)
		}
	}
}

// readText returns a file of the repository.
func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(path)))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
