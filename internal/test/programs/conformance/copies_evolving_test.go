//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/config/settings"
	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// releases are the builds of testdata/copies/evolving, with one state.
type releases struct{ first, widened, renumbered copiedServer }

func TestCopies_UpgradesKeepMeanings(t *testing.T) {
	testkit.Long(t, "it needs several builds of its own")
	t.Parallel()
	const dir = "testdata/copies/evolving"
	first := buildCopies(t, dir)
	widened := buildCopies(t, dir, "-tags=second", "-modfile=second.mod")
	renumbered := buildCopies(t, dir, "-tags=third", "-modfile=third.mod")

	for name, test := range sampleOfMap(t, 3, map[string]func(*testing.T, releases){
		"widths":    numbersThatFitReachBothWidths,
		"outgrown":  widerNumbersAreNeverCut,
		"sums":      narrowAdditionsReachWideWords,
		"keys":      keysCannotBeWidened,
		"counters":  countersCannotBeWidened,
		"constants": renumberedConstantsAreRefused,
		"modules":   otherModulesNeedAName,
		"values":    codeAndConstantsOutlastBuilds,
		"moved":     movedTypesKeepTheirValues,
		"names":     printedNamesCanBeDropped,
	}) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := first.withNewState(t)
			s.options.Modes = []string{protocol.ModeVerify}

			r := releases{s, s, s}
			r.widened.options.Binary, r.renumbered.options.Binary = widened.options.Binary, renumbered.options.Binary
			test(t, r)
		})
	}
}

// withSetting reads a line of distgear.yaml as the command does, and adds its lists to those of the server.
func (s copiedServer) withSetting(t *testing.T, line string) copiedServer {
	t.Helper()
	file := filepath.Join(t.TempDir(), "distgear.yaml")
	must(t, os.WriteFile(file, []byte(line), 0o600))
	read, err := settings.OfFile(file)
	must(t, err)

	s.sharing.Dropped = append(read.Copies.Dropped, s.sharing.Dropped...)
	s.sharing.Added = append(read.Copies.Added, s.sharing.Added...)
	return s.withRenamed(read.Copies.Renamed...)
}

// adviceToDrop finds the name in each kind of reason that recommends the list dropped.
var adviceToDrop = regexp.MustCompile(`list (\S+) in dropped:`)

// withDropsOf follows all advice in a refusal to drop something.
func (s copiedServer) withDropsOf(t *testing.T, refusal string) copiedServer {
	t.Helper()
	var names []string
	for line := range strings.Lines(refusal) {
		switch advice := adviceToDrop.FindStringSubmatch(line); {
		case advice == nil:
		case advice[1] == "it":
			subject, _, _ := strings.Cut(line, " is stored")
			names = append(names, subject[strings.LastIndexAny(subject, " \t")+1:])
		default:
			names = append(names, advice[1])
		}
	}
	return s.withSetting(t, "dropped: "+strings.Join(names, ", "))
}

// placesOfIntegers are those that are int32 in the first build, and int64 in the second.
var placesOfIntegers = strings.Fields("root ranks recent field array slice long pointer lines scores many tally unused grown boxed queue hits latest")

func (c *runningCopy) setNumber(t *testing.T, place string, value any) {
	t.Helper()
	c.expect(t, fmt.Sprint("number ", place, " ", value), fmt.Sprint(value))
}

func (c *runningCopy) expectNumber(t *testing.T, place string, value any) {
	t.Helper()
	c.expect(t, "number "+place, fmt.Sprint(value))
}

func numbersThatFitReachBothWidths(t *testing.T, r releases) {
	values := map[string][2]any{
		"price": {0.5, -1.25}, "vectors": {2.5, -0.75}, "small": {200, 255}, "offsets": {uint32(1<<32 - 1), 1 << 31}, "others": {-7, -8},
		"counts": {5, 6}, "nested": {8, 9},
	}
	for i, place := range placesOfIntegers {
		values[place] = [2]any{-1 - i, -1<<31 + i}
	}

	// Each width makes the objects once.
	for _, maker := range []copiedServer{r.first, r.widened} {
		narrow := r.first.start(t)
		narrow.expect(t, "enrol", "ok") // so that it has joined
		maker.start(t).expect(t, "make", "ok")

		wide := r.widened.start(t)
		for place, pair := range values {
			narrow.setNumber(t, place, pair[0])
			wide.expectNumber(t, place, pair[0])
			wide.setNumber(t, place, pair[1])
			narrow.expectNumber(t, place, pair[1])
		}
		for _, late := range []*runningCopy{r.first.start(t), r.widened.start(t)} {
			for place, pair := range values {
				late.expectNumber(t, place, pair[1])
			}
		}
	}
}

func widerNumbersAreNeverCut(t *testing.T, r releases) {
	values := map[string]any{"price": 0.1, "vectors": 1e300, "small": -300, "offsets": uint64(1<<64 - 1), "nested": 1 << 40, "counts": 4}
	for i, place := range placesOfIntegers {
		values[place] = -1<<40 + i
	}

	narrow := r.first.start(t)
	narrow.expect(t, "make", "ok")
	writer := r.widened.start(t)
	writer.expectNumber(t, "slice", -2)
	writer.stderr.await(t, "this build widens main.numbers.field from int32 to int64")
	reader := r.widened.start(t)
	reader.expectNumber(t, "slice", -2)

	writer.setNumber(t, "field", values["field"])
	narrow.awaitExit(t, protocol.ExitRefused)
	narrow.stderr.await(t, "has widened main.numbers.field to int64, and has stored a number that this build would cut")
	r.first.expectRefusal(t, "has widened main.numbers.field to int64")
	r.first.withVariable(protocol.EnvCompare+"=1").expectRefusal(t, "has widened main.numbers.field to int64")

	for place, value := range values {
		writer.setNumber(t, place, value)
		reader.expectNumber(t, place, value)
	}
	late := r.widened.start(t)
	for place, value := range values {
		late.expectNumber(t, place, value)
		late.setNumber(t, place, 3)
		reader.expectNumber(t, place, 3)
	}
	last := r.widened.start(t)
	for place := range values {
		last.expectNumber(t, place, 3)
	}
	last.expectNumber(t, "others", -2)

	// The last of several changes counts, whichever of them fit.
	const large = "5000000000 "
	for _, burst := range []string{large + "1 2", large + "3", "4 " + large + "5 " + large, "6 7", large, "0 8"} {
		writer.expect(t, "number burst "+burst, "ok")
		words := strings.Fields(burst)
		reader.expectNumber(t, "hits", words[len(words)-1])
	}
}

// Copies that only add to a word send differences, which have the stored width.
func narrowAdditionsReachWideWords(t *testing.T, r releases) {
	copies := []*runningCopy{r.first.start(t), r.first.start(t)}
	copies[0].expect(t, "make", "ok")
	copies[1].expectNumber(t, "field", 0)
	wide := r.widened.start(t)
	wide.expectNumber(t, "field", 0)

	for i := range 40 {
		if i == 30 {
			copies = append(copies, wide)
		}
		copies[i%len(copies)].expect(t, "add", "ok")
	}
	for _, c := range copies {
		c.expectNumber(t, "hits", -40)
	}
}

func keysCannotBeWidened(t *testing.T, r releases) {
	narrow := r.first.start(t)
	narrow.expect(t, "make", "ok")
	narrow.expect(t, "number key", "ok")
	r.widened.expectRefusal(t, "main.score is the key, or part of the key, of a stored map")
}

func countersCannotBeWidened(t *testing.T, r releases) {
	r.first.sharing.Statistics = []string{"main.numbers.hits"}
	narrow := r.first.start(t)
	narrow.expect(t, "make", "ok")
	narrow.expect(t, "add", "ok")

	listed := r.widened
	listed.sharing.Statistics = r.first.sharing.Statistics
	const reason = "main.numbers.hits is listed in statistics:, and is wider than in the state"
	listed.expectRefusal(t, reason)
	listed.withVariable(protocol.EnvCompare+"=1").expectRefusal(t, reason)

	root := r.widened
	root.sharing.Statistics = []string{"main.serial"}
	root.expectRefusal(t, "main.serial is listed in statistics:")

	// The remedy works.
	r.widened.start(t).expectNumber(t, "hits", -1)
}

func renumberedConstantsAreRefused(t *testing.T, r releases) {
	const ann = "member true true 30"
	first := r.first.start(t)
	first.expect(t, "enrol", "ok")

	// This build appends constants, which moves a sentinel. It also renames one, and raises a default and a limit.
	harmless := r.widened.start(t)
	harmless.expect(t, "user", ann)
	harmless.stderr.await(t, "this build lacks the constant main.published, and its stored values would mean main.public")
	if said := harmless.stderr.String(); strings.Contains(said, "renumbered") {
		t.Errorf("a harmless build is warned:\n%s", said)
	}
	first.expect(t, "user", ann)
	r.first.start(t).expect(t, "user", ann)

	refusal := r.renumbered.expectRefusal(t, "the constant main.member has another value than in the state, and its stored values would mean main.owner",
		"the constant main.owing has another value", "the constant main.draft has another value", "the constant main.night has another value")
	if foretold := r.renumbered.withVariable(protocol.EnvCompare + "=1").expectRefusal(t); foretold != refusal {
		t.Errorf("the comparison says:\n%s\nthe join says:\n%s", foretold, refusal)
	}

	advised := r.renumbered.withDropsOf(t, refusal).start(t)
	advised.expect(t, "enrol", "ok")
	advised.expect(t, "user", ann)
	advised.stderr.await(t, "this build has renumbered main.gold.")
	r.first.spawn(t).stderr.await(t, "a later build has given main.member another value")
}

func otherModulesNeedAName(t *testing.T, r releases) {
	const byDefault = protocol.EnvDefaultState + "=server"
	r.first.withVariable(byDefault).start(t).expect(t, "keep book", "ok")

	refusal := r.renumbered.withVariable(byDefault).expectRefusal(t, "the state server belongs to the module copies, and this build of example.com/forum")
	if strings.Contains(refusal, "dropped:") {
		t.Errorf("the refusal advises to drop the data of another program:\n%s", refusal)
	}
	r.widened.withVariable(byDefault).start(t).expect(t, "use book", "Emma")
}

func codeAndConstantsOutlastBuilds(t *testing.T, r releases) {
	samples := map[string]string{
		"text": "<nil> HI!", "html": "<nil> <b>a&lt;b!</b>", "files": "<nil> embedded text", "table": "true true", "generic": "2", "error": "true",
	}
	first := r.first.start(t)
	for name := range samples {
		first.expect(t, "keep "+name, "ok")
	}

	for _, c := range []*runningCopy{first, r.first.start(t), r.widened.start(t)} {
		for name, want := range samples {
			c.expect(t, "use "+name, want)
		}
	}
	if printed := first.stderr.String(); printed != "" {
		t.Errorf("the first copy says: %s", printed)
	}
}

// With these entries a build stores json.RawMessage as one with the other version of package json does.
func movedTypesKeepTheirValues(t *testing.T, r releases) {
	const before, since = "encoding/json.RawMessage", "encoding/json/jsontext.Value"
	other := r.first.withRenamed(before+"="+since, since+"="+before).start(t)
	other.expect(t, "keep json", "ok")

	own := r.widened.start(t)
	own.expect(t, "use json", "{}")
	own.expect(t, "keep json", "ok")
	other.expect(t, "use json", "{}")
}

func printedNamesCanBeDropped(t *testing.T, r releases) {
	first := r.first.start(t)
	for _, name := range []string{"bound", "own", "book"} {
		first.expect(t, "keep "+name, "ok")
	}
	first.stderr.await(t, "main.go:")
	first.stderr.await(t, "stores a pointer to a []string in this build's own data, which means nothing to any other build")

	refusal := r.widened.expectRefusal(t, "only the build that has stored it can use it", "the type map[string]complex64 is stored", "the function main.retired")
	advised := r.widened.withDropsOf(t, refusal).start(t)
	advised.expect(t, "use book", "Emma")
	advised.expect(t, "keep own", "ok")
}
