package deps

import (
	"go/ast"
	"go/build/constraint"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// eachTestFile calls visit with the files that `go test ./...` or the step postgres can run. The tests in
// examples/unchanged are part of those examples.
func eachTestFile(tr *tree, visit func(*file)) {
	tr.each(func(pkg string, f *file) {
		if f.test && !own(pkg) && !strings.HasPrefix(pkg, "examples/unchanged/") {
			visit(f)
		}
	})
}

func sourceOf(tr *tree, f *file, n ast.Node) string {
	return string(f.src[tr.fset.Position(n.Pos()).Offset:tr.fset.Position(n.End()).Offset])
}

func TestSkips_NameTheirCommand(t *testing.T) {
	tr := load(t)
	command := regexp.MustCompile(`testkit\.Command|go test |make `)
	eachTestFile(tr, func(f *file) {
		ast.Inspect(f.ast, func(n ast.Node) bool {
			if strings.HasPrefix(calledName(n), "t.Skip") && !command.MatchString(sourceOf(tr, f, n)) {
				t.Errorf("%s: a skip does not say how to run the test: use testkit.Long or testkit.Command", tr.fset.Position(n.Pos()))
			}
			return true
		})
	})
}

// A build tag hides a test from the output of go test, so only a platform may exclude a file.
func TestSkips_NoTagHidesATest(t *testing.T) {
	platforms := strings.Fields("linux darwin unix windows amd64 arm64 cgo")
	eachTestFile(load(t), func(f *file) {
		firstLine, _, _ := strings.Cut(string(f.src), "\n")
		expression, err := constraint.Parse(firstLine)
		if err != nil {
			return // the file has no constraint
		}

		// Eval visits every tag.
		expression.Eval(func(tag string) bool {
			if !slices.Contains(platforms, tag) {
				t.Errorf("%s: the tag %s hides tests: use testkit.InStep or t.Skip", f.path, tag)
			}
			return true
		})
	})
}

// The length may change a size. If it ends a test early or leaves out a subtest, the test passes for what it has not run.
func TestSkips_NoLengthHidesATest(t *testing.T) {
	tr := load(t)
	length := regexp.MustCompile(`testkit\.(Whole|Sized|RaceDetector)|testing\.Short`)
	hides := regexp.MustCompile(`^\{.*\s+return\n|\bt\.Run\(`)
	eachTestFile(tr, func(f *file) {
		ast.Inspect(f.ast, func(n ast.Node) bool {
			branch, ok := n.(*ast.IfStmt)
			if ok && length.MatchString(sourceOf(tr, f, branch.Cond)) && hides.MatchString(sourceOf(tr, f, branch.Body)) {
				t.Errorf("%s: the length hides a part of the test: use testkit.Long", tr.fset.Position(n.Pos()))
			}
			return true
		})
	})
}

// A test that waits for a step that does not exist would never run.
func TestSkips_NameStepsThatExist(t *testing.T) {
	steps := readText(t, ".ci/steps.sh")
	inStep := regexp.MustCompile(`testkit\.InStep\(t, "(\w+)"`)
	eachTestFile(load(t), func(f *file) {
		for _, match := range inStep.FindAllStringSubmatch(string(f.src), -1) {
			if !strings.Contains(steps, "\nstep_"+match[1]+"()") {
				t.Errorf("%s: .ci/steps.sh has no step %s", f.path, match[1])
			}
		}
	})
}

// A plain `go test ./...` shows that each of the three products survives a kill.
func TestSkips_SpareOneTestOfEachProduct(t *testing.T) {
	for name, path := range map[string]string{
		"TestSurvival":               "internal/ops/cli/programs_survival_linux_amd64_test.go",
		"TestBuiltCopies":            "internal/ops/cli/programs_copies_linux_test.go",
		"TestDurable_TheHubIsKilled": "internal/test/library/core/durable_processes_test.go",
	} {
		body := regexp.MustCompile(`(?s)\nfunc ` + name + `\(.*?\n}\n`).FindString(readText(t, path))
		if body == "" {
			t.Errorf("%s has no test %s", path, name)
		}
		if regexp.MustCompile(`testkit\.(Long|InStep)|t\.Skip`).MatchString(body) {
			t.Errorf("%s must not be skipped", name)
		}
	}
}
