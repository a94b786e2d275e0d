//go:build linux && (amd64 || arm64)

package conformance

import (
	"cmp"
	"errors"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	corpus = "testdata/programs"

	// What ModeExplain says of a go statement.
	ranElsewhere = "runs in other processes"
	stayedHome   = "stays at home"
	stayedLater  = "stay where they are started"

	// What it says of a map.
	isPaged = "is paged"
)

// explanation matches a line of ModeExplain.
var explanation = regexp.MustCompile(`(?m)^distgear: (go statement|  |.*(` + ranElsewhere + `|` + stayedHome + `|` + stayedLater + `|` + isPaged + `|would (not )?survive)).*\n`)

// Every program does on several processes what it does alone.
func TestPrograms(t *testing.T) {
	sample := "assembly atomics cleanups condqueue contexts deadlock errgroup filehome homesfiles lazyfaults lazysyscalls panics returnedmaps returnedsync selects served sharedlate sums twins words writearrays writeslices zoo"
	if *release != "" { // more of what depends on the compiler and the library
		sample += " accept afterfunc atomickinds chacha closing filehandover finalizer garbage goexit hashseeds inits iterators" +
			" homebound lazytables linknames vectoredreads kernelwrites mapclone mapgrowth maptuples oldtimers pagedkeys pagedlinks pagedmodel pagedparts rwmutex signals syncmap uniques writeloops writereflect"
	}
	if *arm64 { // it maps files; see testdata/qemu.sh
		sample = strings.Replace(sample, " homesfiles", "", 1) + " lazycopies"
	}
	testCorpus(t, woven, sample, placementCycle, func(*run) {})
}

// The write barriers see every change that the programs make.
func TestVerify(t *testing.T) {
	testCorpus(t, woven, "lazyassembly sharedlarge writeslices zoo", 1, inMode(protocol.ModeVerify))
}

// Copies of a server commit only finished steps. No write of any program is missing from those.
func TestSteps(t *testing.T) {
	testCorpus(t, woven, "assembly condqueue sharedlate writeslices zoo", 1, func(r *run) {
		inMode(protocol.ModeVerify)(r)
		r.Modes = append(r.Modes, protocol.ModeSteps)
	})
}

// No race is reported in programs that have none.
func TestRace(t *testing.T) {
	testCorpus(t, woven, "neighbours zoo", 1, inMode(protocol.ModeRace))
}

// What the corpus expects is what the ordinary toolchain gives.
func TestPlain(t *testing.T) {
	testCorpus(t, plain, "panics words", 1, alone)
}

func alone(r *run) { r.Processes, r.Spread, r.Modes, r.Paged = 1, nil, nil, nil }

func inMode(mode string) func(*run) {
	return func(r *run) {
		r.spreadAll()
		r.Modes = append(r.Modes, mode)
	}
}

// testCorpus has a subtest for each program, which checks count runs after adjust has changed them.
func testCorpus(t *testing.T, kind buildKind, sample string, count int, adjust func(*run)) {
	eachProgram(t, kind, sample, count, func(r *run, p program) {
		adjust(r)
		r.execute()
		p.check(r)
	})
}

// eachProgram has a subtest for each program, which calls body with count runs.
func eachProgram(t *testing.T, kind buildKind, sample string, count int, body func(*run, program)) {
	// Parallel subtests pause until this function returns: only those that -run selects are built.
	var selected []string
	var binaries string
	for _, name := range programNames(t, sample) {
		t.Run(name, func(t *testing.T) {
			selected = append(selected, name)
			t.Parallel()
			if binaries == "" {
				t.Fatal("the build failed")
			}
			if *onlyBuild {
				return
			}

			p := loadProgram(t, name)
			repeat(t, filepath.Join(binaries, name), count, func(r *run) {
				p.prepare(r)
				body(r, p)
			})
		})
	}

	if len(selected) > 0 {
		binaries = build(t, kind, corpus, selected...)
	}
}

// programNames returns all programs at whole length, with -runs unless qemu runs them, or if -run
// names subtests, and otherwise the sample.
func programNames(t *testing.T, sample string) []string {
	if !testkit.Whole() && (*runs == 0 || *arm64) && !strings.Contains(flag.Lookup("test.run").Value.String(), "/") {
		return strings.Fields(sample)
	}

	names, err := fs.Glob(os.DirFS(corpus), "*/main.go")
	must(t, err)
	for i, name := range names {
		names[i] = filepath.Dir(name)
	}
	return names
}

// A program holds the files of one folder of the corpus; see the package comment.
type program struct {
	stdin, stdout         string
	args, stderr, explain []string
	paged                 []string
	exit                  int
}

func loadProgram(t *testing.T, name string) program {
	read := func(file string) string {
		text, err := os.ReadFile(filepath.Join(corpus, name, file))
		if !errors.Is(err, fs.ErrNotExist) {
			must(t, err)
		}
		return string(text)
	}
	isNewline := func(r rune) bool { return r == '\n' }

	exit, err := strconv.Atoi(cmp.Or(strings.TrimSpace(read("exit")), "0"))
	must(t, err)
	return program{
		stdin:   read("stdin"),
		stdout:  read("expected.txt"),
		args:    strings.Fields(read("args")),
		stderr:  strings.FieldsFunc(read("stderr"), isNewline),
		explain: strings.FieldsFunc(read("explain"), isNewline),
		paged:   strings.Fields(read("paged")),
		exit:    exit,
	}
}

func (p program) prepare(r *run) {
	r.Args, r.Paged, r.Stdin = p.args, p.paged, strings.NewReader(p.stdin)
}

func (p program) check(r *run) {
	r.wantExit(p.exit)
	r.wantStdout(p.stdout)
	r.wantStderr(p.stderr...)
	if len(p.stderr) == 0 && explanation.ReplaceAllString(r.stderr.String(), "") != "" {
		r.fatalf("unexpected text on standard error")
	}

	if len(r.Paged) > 0 {
		r.wantStderr(isPaged)
	}

	// A runtime that kept every goroutine at home would pass all of the above.
	switch {
	case r.Spread == nil: // the default placement depends on timing
	case len(p.explain) > 0:
		r.wantStderr(p.explain...)
	case strings.Contains(r.stderr.String(), stayedHome), strings.Contains(r.stderr.String(), stayedLater):
		r.fatalf("a goroutine stayed at home, and the program has no file explain that expects it")
	default:
		r.wantStderr(ranElsewhere)
	}
}
