package main

// This file makes our files record which of their blocks have run.
//
// go build -cover cannot do that. It writes its counters with package os when the program ends,
// whereas members are killed, or leave from below package sync. So go tool cover only finds the
// blocks. Each block then sets a byte in a file that all processes have mapped into their memory.

import (
	"bytes"
	"context"
	"fmt"
	"go/build"
	"go/parser"
	"go/token"
	"maps"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// mostBlocks is the size of the file of marks. Every uint16 is an index, so no check is compiled.
const mostBlocks = 1 << 16

// markSource is added to the lowest package that all of our files may import. The compiler gives
// that package no write barriers, and a goroutine is never preempted in a nosplit function: a mark
// does not change what the fast paths rely on.
const markSource = `package sys

// DGMarks is private memory until package runtime has mapped the file.
var DGMarks = &dgEarlyMarks

var dgEarlyMarks [1 << 16]byte

//go:nosplit
//go:noinline
func DGMark(block uint16) {
	if mark := &DGMarks[block]; *mark == 0 {
		*mark = 1
	}
}
`

// mapSource is added to package runtime, with the path of the file in place of %q.
const mapSource = `package runtime

import "internal/runtime/sys"

func init() {
	const readWrite, mapShared = 2, 1
	path := []byte(%q + "\x00")
	fd := open(&path[0], readWrite, 0)
	if fd < 0 {
		return // a test has hidden the folder from this process, which then goes unmeasured
	}
	mapped, errno := mmap(nil, uintptr(len(sys.DGMarks)), _PROT_READ|_PROT_WRITE, mapShared, fd, 0)
	if errno != 0 {
		throw("cannot map the file for coverage")
	}
	closefd(fd)

	early := sys.DGMarks
	sys.DGMarks = (*[1 << 16]byte)(mapped)
	for block, mark := range early {
		if mark != 0 {
			sys.DGMark(uint16(block))
		}
	}
}
`

// A block is a run of statements without a branch. Its index in the list is that of its mark.
type block struct {
	source     string // the file in the repository
	extent     string // "line.column,line.column", as a profile has it
	statements int
}

// instrumentLibrary returns the files to lay over the woven source in src, and their blocks.
func instrumentLibrary(ctx context.Context, repository, src, marksFile string) (map[string][]byte, []block, error) {
	files := map[string][]byte{
		"internal/runtime/sys/distgear_coverage.go": []byte(markSource),
		"runtime/distgear_coverage.go":              fmt.Appendf(nil, mapSource, marksFile),
	}

	var all []block
	sources := ourFiles(repository)
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		// The ordinary packages have unit tests, and the tools do not run in a program.
		if !strings.HasPrefix(sources[name], addedDir) || isOfTools(name) || !strings.HasSuffix(name, ".go") {
			continue
		}
		if strings.HasPrefix(name, "crypto/internal/fips140/") {
			continue // the go command forbids it to import the package of the marks
		}
		file := filepath.Join(src, name)
		if isBuilt, err := build.Default.MatchFile(filepath.Split(file)); err != nil {
			return nil, nil, err
		} else if !isBuilt {
			continue
		}

		text, blocks, err := instrument(ctx, file, sources[name], len(all))
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", sources[name], err)
		}
		if len(blocks) > 0 {
			files[name], all = text, append(all, blocks...)
		}
	}

	if len(all) > mostBlocks {
		return nil, nil, fmt.Errorf("there are %d blocks, and marks for %d", len(all), mostBlocks)
	}
	return files, all, nil
}

// What go tool cover writes: a statement in each block, and two tables behind the source.
var (
	coverStatement = regexp.MustCompile(`dgCover\.Count\[(\d+)\] = 1`)
	coverExtent    = regexp.MustCompile(`(\d+), (\d+), (0x[0-9a-f]+), // \[\d+\]\n`)
	coverCount     = regexp.MustCompile(`\t(\d+), // \d+\n`)
)

// instrument returns a file with a mark in each block, numbered from first. No line moves.
func instrument(ctx context.Context, file, source string, first int) ([]byte, []block, error) {
	out, err := exec.CommandContext(ctx, "go", "tool", "cover", "-mode=set", "-var=dgCover", file).CombinedOutput()
	if err != nil {
		return nil, nil, fmt.Errorf("go tool cover: %w\n%s", err, out)
	}
	_, out, _ = bytes.Cut(out, []byte("\n")) // a line directive
	text, tables, hasTables := bytes.Cut(out, []byte("\nvar dgCover = struct"))

	extents, counts := coverExtent.FindAllSubmatch(tables, -1), coverCount.FindAllSubmatch(tables, -1)
	if !hasTables || len(extents) != len(counts) || len(extents) != len(coverStatement.FindAll(text, -1)) {
		return nil, nil, fmt.Errorf("go tool cover has changed the form of its output:\n%s", out)
	}

	blocks := make([]block, len(extents))
	for i, extent := range extents {
		columns := number(extent[3])
		blocks[i] = block{source, fmt.Sprintf("%s.%d,%s.%d", extent[1], columns&0xffff, extent[2], columns>>16), number(counts[i][1])}
	}

	text = coverStatement.ReplaceAllFunc(text, func(statement []byte) []byte {
		return fmt.Appendf(nil, "dgsys.DGMark(%d)", first+number(coverStatement.FindSubmatch(statement)[1]))
	})
	clause, err := parser.ParseFile(token.NewFileSet(), file, text, parser.PackageClauseOnly)
	if err != nil {
		return nil, nil, err
	}
	end := int(clause.Name.End() - clause.FileStart)
	return slices.Insert(text, end, []byte(`; import dgsys "internal/runtime/sys"`)...), blocks, nil
}

// number converts digits that one of the patterns has matched.
func number(digits []byte) int {
	n, _ := strconv.ParseInt(string(digits), 0, 0)
	return int(n)
}
