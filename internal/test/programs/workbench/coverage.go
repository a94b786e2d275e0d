package main

// This file runs the corpus with the files of instrument.go, and reports what it has reached.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/toolchain"
)

const (
	coverageDir = ".bin/runtime-coverage"
	profileFile = coverageDir + "/profile.txt"
)

// measureCoverage reports also if tests have failed, and then returns their error.
func measureCoverage(ctx context.Context, tools *toolchain.Toolchain, repository string, add bool, testFlags []string) error {
	if err := tools.Prepare(ctx, os.Stderr); err != nil {
		return err
	}

	// The name of the woven GOROOT has a digest of the source, and so of the numbers of the blocks.
	dir := filepath.Join(repository, coverageDir)
	marksFile := filepath.Join(dir, "marks-"+filepath.Base(tools.WovenRoot()))
	if add {
		if _, err := os.Stat(marksFile); err != nil {
			return fmt.Errorf("this source has no measurement to add to: %w", err)
		}
	} else if err := errors.Join(os.RemoveAll(dir), writeFile(marksFile, make([]byte, mostBlocks), 0o600)); err != nil {
		return err
	}

	files, blocks, err := instrumentLibrary(ctx, repository, filepath.Join(tools.WovenRoot(), "src"), marksFile)
	if err != nil {
		return err
	}
	overlay, err := writeOverlay(dir, tools.WovenRoot(), files)
	if err != nil {
		return err
	}
	testErr := runCorpus(ctx, overlay, testFlags)

	marks, err := os.ReadFile(marksFile)
	if err != nil {
		return err
	}
	if err := writeFile(filepath.Join(repository, profileFile), []byte(profile(blocks, marks)), 0o600); err != nil {
		return err
	}
	fmt.Printf("\n%s\nTo see the lines: go tool cover -html %s\n", summary(blocks, marks), profileFile)
	return testErr
}

// runCorpus runs the tests of package conformance at whole length. Every go command below them
// inherits the overlay, which names only files of the woven GOROOT.
func runCorpus(ctx context.Context, overlay string, testFlags []string) error {
	args := []string{"test", "./internal/test/programs/conformance", "-count=1", "-vet=off", "-timeout=0", "-skip=^TestPlain$"}
	cmd := exec.CommandContext(ctx, "go", append(args, testFlags...)...)
	cmd.Env = append(os.Environ(), "DISTGEAR_TESTS=whole", "GOFLAGS="+os.Getenv("GOFLAGS")+" '"+overlay+"'")
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("go test: %w", err)
	}
	return nil
}

// profile returns the text that go test -coverprofile would write. go tool cover takes a path that
// begins with a dot for a file, and any other for that of a package.
func profile(blocks []block, marks []byte) string {
	lines := []string{"mode: set\n"}
	for i, b := range blocks {
		lines = append(lines, fmt.Sprintf("./%s:%s %d %d\n", b.source, b.extent, b.statements, marks[i]))
	}
	return strings.Join(lines, "")
}

// A tally counts statements.
type tally struct{ reached, all int }

// summary returns a table with a row for each file, for each package, and for the whole.
func summary(blocks []block, marks []byte) string {
	byFile, byPackage, total := map[string]tally{}, map[string]tally{}, map[string]tally{}
	for i, b := range blocks {
		count := func(rows map[string]tally, name string) {
			rows[name] = tally{rows[name].reached + int(marks[i])*b.statements, rows[name].all + b.statements}
		}
		name := strings.TrimPrefix(b.source, addedDir+"/")
		count(byFile, name)
		count(byPackage, "package "+path.Dir(name))
		count(total, "all")
	}

	lines := []string{"reached  missed  statements\n"}
	for _, rows := range []map[string]tally{byFile, byPackage, total} {
		for _, name := range slices.Sorted(maps.Keys(rows)) {
			if t := rows[name]; t.all > 0 {
				lines = append(lines, fmt.Sprintf("%5.1f %%  %6d  %10d  %s\n", 100*float64(t.reached)/float64(t.all), t.all-t.reached, t.all, name))
			}
		}
	}
	return strings.Join(lines, "")
}
