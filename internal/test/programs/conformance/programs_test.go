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
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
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
var explanation = regexp.MustCompile(`(?m)^distgear: (go statement|command |  |.*(` + ranElsewhere + `|` + stayedHome + `|` + stayedLater + `|` + isPaged + `|would (not )?survive)).*\n`)

// landing is for the check after a change of the runtime. It is meant to follow a plain go test.
var landing = flag.Bool("landing", false, "run TestEveryProgram, and let the seed choose the samples")

// plainPrograms are those that TestPrograms runs in a plain go test.
const plainPrograms = "assembly condqueue contexts databases deadlines errgroup frames httpclients loglines panics selects sharedlate tickers words writeslices zoo"

// mainPrograms are those that it runs with another release of Go, and on arm64.
const mainPrograms = "assembly atomics cleanups condqueue contexts deadlines deadlock errgroup filehome homesfiles lazyfaults lazysyscalls loglines panics" +
	" returnedmaps returnedsync selects served sharedlate sums twins words writearrays writeslices zoo"

// Every program does on several processes what it does alone.
func TestPrograms(t *testing.T) {
	t.Parallel()
	names := strings.Fields(plainPrograms)
	if takesAll() {
		names = strings.Fields(mainPrograms)
	}
	if *release != "" { // more of what depends on the compiler and the library
		names = append(names, strings.Fields("accept afterfunc atomickinds chacha closing filehandover finalizer garbage goexit hashseeds inits iterators"+
			" databases httpclients homebound lazytables linknames vectoredreads kernelwrites mapclone mapgrowth maptuples pagedkeys pagedlinks pagedmodel pagedparts rwmutex signals syncmap uniques writeloops writereflect")...)
	}
	if *arm64 { // it maps files; see testdata/qemu.sh
		names[slices.Index(names, "homesfiles")] = "lazycopies"
	}
	eachProgram(t, woven, programNames(t, names), placementCycle, checkAfter(func(*run) {}))
}

// A mode is a further way to run any program of the corpus. Each has a test of its name.
type mode struct {
	name   string
	sample string // the programs that a plain go test runs in it
	play   func(*run, program)

	needsSurvival bool
}

func modes() []mode {
	const checkpointSample = "condqueue contexts databases errgroup frames httpclients selects tickers words zoo"
	return []mode{
		{"Verify", "lazyassembly sharedlarge writeslices zoo", checkAfter(inMode(protocol.ModeVerify)), false},
		{"Steps", "assembly condqueue sharedlate writeslices zoo", checkAfter(inMode(protocol.ModeVerify, protocol.ModeSteps)), false},
		{"Race", "neighbours zoo", checkAfter(inMode(protocol.ModeRace)), false},
		{"Moving", checkpointSample, checkAfter(inMode(protocol.ModeMoves)), true},
		{"Losing", checkpointSample, loseMember, true},
	}
}

func testMode(t *testing.T, name string) {
	t.Parallel()
	m := modes()[slices.IndexFunc(modes(), func(m mode) bool { return m.name == name })]
	eachProgram(t, woven, programNames(t, strings.Fields(m.sample)), 1, m.play)
}

// The write barriers see every change that the programs make.
func TestVerify(t *testing.T) { testMode(t, "Verify") }

// Copies of a server commit only finished steps. No write of any program is missing from those.
func TestSteps(t *testing.T) { testMode(t, "Steps") }

// No race is reported in programs that have none.
func TestRace(t *testing.T) { testMode(t, "Race") }

// What the corpus expects is what the ordinary toolchain gives.
func TestPlain(t *testing.T) {
	t.Parallel()
	testCorpus(t, plain, "panics words", 1, alone)
}

// TestEveryProgram runs each program twice: spread, and in a mode that the seed chooses. It leaves out what the tests
// above do at plain length.
func TestEveryProgram(t *testing.T) {
	if !*landing && !strings.Contains(selection(), "/") {
		t.Skip("it is CI's short form of the other tests' whole length; run it with:", testkit.Command(t), "-landing")
	}
	t.Parallel()

	all, spreadAlready := allPrograms(t), strings.Fields(plainPrograms)
	eachProgram(t, woven, all, 1, func(r *run, p program) {
		name := filepath.Base(r.Binary)
		if takesAll() || !slices.Contains(spreadAlready, name) {
			spread := drawRun(r.t, r.Binary, r.seed, r.number)
			p.prepare(spread)
			checkAfter((*run).spreadAll)(spread, p)
		}

		// The next seed gives each program its next mode.
		fresh := slices.DeleteFunc(modes(), func(m mode) bool {
			return slices.Contains(strings.Fields(m.sample), name) || m.needsSurvival && !hasSurvival()
		})
		if len(fresh) > 0 {
			m := fresh[(r.seed+uint64(slices.Index(all, name)))%uint64(len(fresh))]
			r.t.Logf("in the mode of Test%s", m.name)
			m.play(r, p)
		}
	})
}

func alone(r *run) { r.Processes, r.Spread, r.Modes, r.Paged = 1, nil, nil, nil }

func inMode(added ...string) func(*run) {
	return func(r *run) {
		r.spreadAll()
		r.Modes = append(r.Modes, added...)
	}
}

// testCorpus has a subtest for each program, which checks count runs after adjust has changed them. A plain go test
// takes only the few.
func testCorpus(t *testing.T, kind buildKind, few string, count int, adjust func(*run)) {
	eachProgram(t, kind, programNames(t, strings.Fields(few)), count, checkAfter(adjust))
}

// checkAfter returns a function that executes and checks a run, after adjust has changed it.
func checkAfter(adjust func(*run)) func(*run, program) {
	return func(r *run, p program) {
		adjust(r)
		r.execute()
		p.check(r)
	}
}

// eachProgram has a subtest for each named program, which calls body with count runs.
func eachProgram(t *testing.T, kind buildKind, names []string, count int, body func(*run, program)) {
	// Parallel subtests pause until this function returns: only those that -run selects are built.
	var selected []string
	var binaries string
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			selected = append(selected, name)
			t.Parallel()
			if binaries == "" {
				t.Fatal("the build failed")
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
// names subtests, and otherwise the few. It reports the others as skipped.
func programNames(t *testing.T, few []string) []string {
	all := allPrograms(t)
	isSeries := *runs > 0 && !*arm64
	if testkit.Whole() || isSeries || strings.Contains(selection(), "/") {
		return all
	}

	for _, name := range all {
		if !slices.Contains(few, name) {
			reportSkipped(t, name)
		}
	}
	return few
}

func allPrograms(t *testing.T) []string { return programsIn(t, corpus) }

// programsIn returns the names of the folders in source that have a main.go.
func programsIn(t *testing.T, source string) []string {
	names, err := fs.Glob(os.DirFS(source), "*/main.go")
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
