package main

// This file runs go vet and staticcheck on the packages to which DistGear adds files. Both need
// their dependencies compiled. So each package is checked by the go command, and with the flags, by
// which package toolchain has built it: then nothing is compiled a second time.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/toolchain"
	"github.com/distgear/distgear/internal/woven"
)

// A finding is one complaint of a linter. Its position is "file:line:column".
type finding struct{ position, message, linter string }

func lint(ctx context.Context, tools *toolchain.Toolchain, repository, golangci string) error {
	if err := tools.Prepare(ctx, os.Stderr); err != nil {
		return err
	}
	scratch, err := os.MkdirTemp("", "distgear-lint")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(scratch) }()

	l := linter{tools: tools, repository: repository, golangci: golangci, scratch: scratch}
	var all []finding
	for _, check := range []func(context.Context) ([]finding, error){l.vetLibrary, l.staticcheckLibrary, l.vetTools, l.vetStub} {
		found, err := check(ctx)
		if err != nil {
			return err
		}
		all = append(all, found...)
	}

	lines := inOurFiles(all, ourFiles(repository), filepath.Join(tools.WovenRoot(), "src"), filepath.Join(scratch, "src"))
	if len(lines) > 0 {
		return fmt.Errorf("the linters have findings:\n%s", strings.Join(lines, "\n"))
	}
	return nil
}

type linter struct {
	tools                         *toolchain.Toolchain
	repository, golangci, scratch string
}

// packages returns, in order, the packages that have a file in _src for which keep is true. The
// ordinary packages that are copied to the GOROOT are linted with the rest of the repository.
func (l linter) packages(keep func(name string) bool) []string {
	found := map[string]bool{}
	for name, source := range ourFiles(l.repository) {
		if strings.HasPrefix(source, addedDir) && keep(name) {
			found[path.Dir(name)] = true
		}
	}
	return slices.Sorted(maps.Keys(found))
}

func (l linter) vetLibrary(ctx context.Context) ([]finding, error) {
	return l.vet(l.tools.Woven(ctx, "vet"), l.packages(func(name string) bool { return !isOfTools(name) })...)
}

func (l linter) vetTools(ctx context.Context) ([]finding, error) {
	changed, err := l.tools.WovenFiles()
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(changed, func(name string, _ []byte) bool { return !isOfTools(name) })
	return l.vetOverlaid(l.tools.Plain(ctx, "vet", toolchain.ToolsFlag), changed, l.packages(isOfTools)...)
}

func (l linter) vetStub(ctx context.Context) ([]finding, error) {
	return l.vetOverlaid(l.tools.Plain(ctx, "vet"), map[string][]byte{stubName: []byte(woven.Stub())}, "runtime")
}

// vetOverlaid is vet for files that are laid over the user's GOROOT.
func (l linter) vetOverlaid(cmd *exec.Cmd, files map[string][]byte, packages ...string) ([]finding, error) {
	// Go's own tests are hidden, because vet would compile much of the library again for them.
	for _, pkg := range packages {
		tests, _ := fs.Glob(os.DirFS(filepath.Join(l.tools.Root, "src")), pkg+"/*_test.go") // the pattern is valid
		for _, name := range tests {
			files[name] = nil
		}
	}

	overlay, err := writeOverlay(l.scratch, l.tools.PlainRoot, files)
	if err != nil {
		return nil, err
	}
	cmd.Args = append(cmd.Args, overlay)
	return l.vet(cmd, packages...)
}

// vet completes a go vet command and runs it. The check unsafeptr is off, as it is for Go's own
// source: a runtime has to turn numbers into pointers.
func (l linter) vet(cmd *exec.Cmd, packages ...string) ([]finding, error) {
	cmd.Args = slices.Concat(cmd.Args, []string{"-json", "-unsafeptr=false"}, packages)
	out, err := l.output(cmd, l.scratch)
	if err != nil {
		return nil, err
	}
	return parseVet(out)
}

// staticcheckLibrary leaves out net and crypto, and there is no such check of the tools. Staticcheck
// analyses all that a package imports, which for these would take minutes.
func (l linter) staticcheckLibrary(ctx context.Context) ([]finding, error) {
	packages := l.packages(func(name string) bool {
		return !isOfTools(name) && !strings.HasPrefix(name, "net/") && !strings.HasPrefix(name, "crypto/")
	})

	cmd := exec.CommandContext(ctx, l.golangci, "run", "--config", filepath.Join(l.repository, ".golangci.yml"),
		"--enable-only", "staticcheck,unused,ineffassign", "--allow-parallel-runners", "--timeout", "1h",
		"--output.json.path", "stdout", "--path-mode", "abs", "--show-stats=false", "--issues-exit-code", "0")
	for _, pkg := range packages {
		cmd.Args = append(cmd.Args, "./"+pkg)
	}
	cmd.Env = append(l.tools.Woven(ctx).Env,
		"PATH="+filepath.Join(l.tools.Root, "bin")+string(filepath.ListSeparator)+os.Getenv("PATH"),
		"GOLANGCI_LINT_CACHE="+filepath.Join(l.scratch, "cache"))

	out, err := l.output(cmd, filepath.Join(l.tools.WovenRoot(), "src"))
	if err != nil {
		return nil, err
	}
	return parseGolangci(out)
}

// output runs a linter in dir, apart from the user's module and flags, and returns its report.
func (l linter) output(cmd *exec.Cmd, dir string) ([]byte, error) {
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = append(cmd.Env, "GOFLAGS=-buildvcs=false", "GOWORK=off", "PWD="+dir)

	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w\n%s", filepath.Base(cmd.Path), cmd.Args[1], err, &stderr)
	}
	return out, nil
}

// parseVet reads the output of go vet -json, which has one object for each package.
func parseVet(out []byte) (found []finding, err error) {
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		// An analyzer that has failed gives an object in place of the list, which is an error here.
		var byPackage map[string]map[string][]struct{ Posn, Message string }
		if err := decoder.Decode(&byPackage); errors.Is(err, io.EOF) {
			return found, nil
		} else if err != nil {
			return nil, fmt.Errorf("go vet: %w in:\n%s", err, out)
		}

		for _, byAnalyzer := range byPackage {
			for analyzer, diagnostics := range byAnalyzer {
				for _, d := range diagnostics {
					found = append(found, finding{d.Posn, d.Message, "vet " + analyzer})
				}
			}
		}
	}
}

// parseGolangci reads the JSON report of golangci-lint.
func parseGolangci(out []byte) (found []finding, err error) {
	var report struct {
		Issues []struct {
			FromLinter, Text string
			Pos              struct {
				Filename     string
				Line, Column int
			}
		}
	}
	if err := json.Unmarshal(out, &report); err != nil {
		return nil, fmt.Errorf("golangci-lint: %w in:\n%s", err, out)
	}

	for _, issue := range report.Issues {
		position := fmt.Sprintf("%s:%d:%d", issue.Pos.Filename, issue.Pos.Line, issue.Pos.Column)

		// After a type error, even in one of Go's files, golangci-lint reports nothing else.
		if issue.FromLinter == "typecheck" {
			return nil, fmt.Errorf("golangci-lint: %s: %s", position, issue.Text)
		}
		found = append(found, finding{position, issue.Text, issue.FromLinter})
	}
	return found, nil
}

// inOurFiles returns a line for each finding in one of our files, with the path of its source.
// The linters have read those files beneath one of the folders in srcs.
func inOurFiles(all []finding, sources map[string]string, srcs ...string) (lines []string) {
	for _, f := range all {
		for _, src := range srcs {
			name, place, _ := strings.Cut(strings.TrimPrefix(f.position, src+"/"), ":")
			if source, ours := sources[name]; ours {
				lines = append(lines, fmt.Sprintf("%s:%s: %s (%s)", source, place, f.message, f.linter))
			}
		}
	}
	slices.Sort(lines)
	return lines
}
