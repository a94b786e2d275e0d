package deps

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// What docs/internals/runtime.md names, in backticks.
var (
	// A place is a file and what it declares: (`member/tokens.go`: `AcquireWord`, `token.acquire`).
	placeInPage = regexp.MustCompile("\\(`([^`]+\\.go)`: ([^)]+)\\)")
	codeInPage  = regexp.MustCompile("`([^`\n]+)`")

	// A declared name is told from other code by a capital after a small letter, or by "DG".
	declaredName = regexp.MustCompile(`^(\w+\.)?(\w*[a-z][A-Z]|DG)\w*$`)
)

// TestRuntimePage: the folders, files and functions that docs/internals/runtime.md names exist.
func TestRuntimePage(t *testing.T) {
	page, err := os.ReadFile(filepath.Join(root, "docs", "internals", "runtime.md"))
	if err != nil {
		t.Fatal(err)
	}
	files := wovenDeclarations(t)

	places := placeInPage.FindAllStringSubmatch(string(page), -1)
	if len(places) < 30 {
		t.Fatalf("only %d places were found: does the pattern still fit the page?", len(places))
	}
	for _, place := range places {
		for _, name := range codeInPage.FindAllStringSubmatch(place[2], -1) {
			if !files[place[1]][name[1]] {
				t.Errorf("%s does not declare %s", place[1], name[1])
			}
		}
	}

	anywhere := map[string]bool{}
	for _, names := range files {
		for name := range names {
			anywhere[name] = true
		}
	}
	for _, match := range codeInPage.FindAllStringSubmatch(string(page), -1) {
		switch code := match[1]; {
		case strings.HasPrefix(code, "internal/"):
			if _, err := os.Stat(filepath.Join(root, code)); err != nil {
				t.Error(err)
			}
		case strings.HasSuffix(code, ".go") && files[code] == nil:
			t.Errorf("there is no file %s", code)
		case declaredName.MatchString(code) && !anywhere[code]:
			t.Errorf("no file declares %s", code)
		}
	}
}

// wovenDeclarations returns the functions and types in the code for woven programs, by the last
// folder and the name of their file. A method is listed with and without its receiver's type.
func wovenDeclarations(t *testing.T) map[string]map[string]bool {
	t.Helper()
	files := map[string]map[string]bool{}
	visit := func(name string, _ fs.DirEntry, err error) error {
		if filepath.Base(name) == "testdata" {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(name, ".go") {
			return err
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err == nil {
			files[filepath.Base(filepath.Dir(name))+"/"+filepath.Base(name)] = declarationsOf(parsed)
		}
		return err
	}

	for _, folder := range []string{"internal/woven", "internal/program", "internal/hub", "internal/ledger/status", "internal/test/programs", "internal/machine/program"} {
		if err := filepath.WalkDir(filepath.Join(root, folder), visit); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

func declarationsOf(f *ast.File) map[string]bool {
	names := map[string]bool{}
	ast.Inspect(f, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.TypeSpec:
			names[n.Name.Name] = true
		case *ast.FuncDecl:
			names[n.Name.Name] = true
			if n.Recv != nil {
				receiver, _, _ := strings.Cut(types.ExprString(n.Recv.List[0].Type), "[")
				names[strings.TrimPrefix(receiver, "*")+"."+n.Name.Name] = true
			}
		}
		return true
	})
	return names
}
