//go:build linux && (amd64 || arm64)

package conformance

// This file tests the upgrades and rollbacks that meet stored values without one of their fields.

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// gapBuilds are those of testdata/copies/gaps, with one state. The last is the second with entries for its new fields.
type gapBuilds struct{ first, second, listed copiedServer }

var (
	newMaps       = []string{"main.tenant.pages", "main.tenant.stats", "main.row.marks"}
	newReferences = []string{"main.tenant.parent", "main.tenant.done", "main.tenant.hook", "main.tenant.extra", "main.tenant.limits", "main.tenant.latest"}
)

func TestCopies_UpgradesLeaveNoNil(t *testing.T) {
	testkit.Long(t, "it needs several builds of its own")
	t.Parallel()
	runGapTests(t, "distgear.yaml", "all", map[string]func(*testing.T, gapBuilds){
		"refusal":  newReferencesAreRefused,
		"spine":    typesOfTheSpineMayBeData,
		"empty":    listedMapsAreMadeEmpty,
		"held":     emptyMapsKeepTheirIdentity,
		"rivals":   copiesAgreeOnEachEmptyMap,
		"slices":   emptyMapsMoveWithTheirElements,
		"lazy":     lazyEntriesGetEmptyMaps,
		"import":   importedValuesGetEmptyMaps,
		"elements": elementsNeedOneActiveCopy,
		"rollback": rollbacksNameDroppedData,
	})
}

func TestCopies_UpgradesFillElementsOfMaps(t *testing.T) {
	testkit.Long(t, "it needs several builds of its own")
	t.Parallel()
	runGapTests(t, "one.yaml", "one", map[string]func(*testing.T, gapBuilds){
		"small": func(t *testing.T, b gapBuilds) { elementsGetEmptyMaps(t, b, 10) },
		"lazy":  func(t *testing.T, b gapBuilds) { elementsGetEmptyMaps(t, b, 2*protocol.LazyEntries) },

		"standby": olderStandbysForwardPastADrop,
	})
}

func runGapTests(t *testing.T, file, tag string, tests map[string]func(*testing.T, gapBuilds)) {
	const dir = "testdata/copies/gaps"
	first, second := buildCopiesWith(t, dir, file, "-tags="+tag), buildCopiesWith(t, dir, file, "-tags=second,"+tag)
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := first.withNewState(t)
			s.options.Modes = []string{protocol.ModeVerify}

			b := gapBuilds{s, s, s}
			b.second.options.Binary, b.listed.options.Binary = second.options.Binary, second.options.Binary
			b.listed.sharing.Empty, b.listed.sharing.Added = newMaps, newReferences
			test(t, b)
		})
	}
}

func (s copiedServer) withEmpty(fields ...string) copiedServer {
	s.sharing.Empty = slices.Concat(s.sharing.Empty, fields)
	return s
}

// expectForetoldRefusal is expectRefusal for a build whose comparison must give the same reasons as its join.
func (s copiedServer) expectForetoldRefusal(t *testing.T, reasons ...string) string {
	t.Helper()
	foretold := s.withVariable(protocol.EnvCompare+"=1").expectRefusal(t, reasons...)
	if said := s.expectRefusal(t); said != foretold {
		t.Errorf("the comparison says:\n%s\nthe join says:\n%s", foretold, said)
	}
	return foretold
}

// expectCompatible returns the warnings of a comparison that must admit the build.
func (s copiedServer) expectCompatible(t *testing.T, warnings ...string) string {
	t.Helper()
	c := s.withVariable(protocol.EnvCompare + "=1").spawn(t)
	c.awaitExit(t, 0)
	for _, warning := range warnings {
		c.stderr.await(t, warning)
	}
	return c.stderr.String()
}

func newReferencesAreRefused(t *testing.T, b gapBuilds) {
	b.first.start(t).expect(t, "visit ann", "1")

	refusal := b.second.expectForetoldRefusal(t,
		"main.tenant.pages is new, and stored values have a nil map there; list it in empty:",
		"main.tenant.stats is new, and stored values have a nil map (hits) there",
		"main.tenant.parent is new, and stored values have a nil pointer there; list it in added:",
		"a nil channel there", "a nil function there", "a nil interface there", "a nil pointer (next) there", "a nil atomic value there")
	if got, want := strings.Count(refusal, " is new"), len(newMaps)+len(newReferences); got != want {
		t.Errorf("%d fields are refused, want %d:\n%s", got, want, refusal)
	}

	// Only maps can be made empty.
	b.second.withEmpty(slices.Concat(newMaps, newReferences)...).expectRefusal(t, "main.tenant.parent is new")
	b.listed.expectCompatible(t, "main.tenant.rank is new, and stored values have a zero there")

	b.second.sharing.Added = slices.Concat(newMaps, newReferences)
	b.second.start(t).expect(t, "show pages ann", "false 0 0")
}

func typesOfTheSpineMayBeData(t *testing.T, b gapBuilds) {
	older := b.first.start(t)
	older.expect(t, "visit ann", "1")
	b.listed.expectCompatible(t) // main.store lies behind an interface, and there is no session yet

	older.expect(t, "login", "ok")
	b.listed.expectForetoldRefusal(t, "main.session.values is new")

	newer := b.listed.withEmpty("main.session.values").start(t)
	newer.expect(t, "count values", "1")
	newer.expect(t, "count index", "1")
}

func listedMapsAreMadeEmpty(t *testing.T, b gapBuilds) {
	older := b.first.start(t)
	older.expect(t, "visit ann", "1")
	older.expect(t, "send 1", "ok")
	copies := []*runningCopy{b.listed.start(t), b.listed.start(t)}
	for _, c := range copies {
		c.expect(t, "show pages ann", "true 0 0")
		c.expect(t, "clear pages ann", "ok")
	}
	copies[1].expect(t, "count received", "1")

	// The older copy goes on making values.
	older.expect(t, "visit bob", "1")
	for _, place := range []string{"pages ann", "hits ann", "pages bob", "hits bob"} {
		for i := range 4 {
			copies[i%2].expect(t, "count "+place, fmt.Sprint(i+1))
		}
	}
	older.expect(t, "visit ann", "2")
	older.expect(t, "collect", "ok")

	for _, c := range copies {
		c.kill(t)
	}
	late := b.listed.start(t)
	late.expect(t, "count pages ann", "5")
	late.expect(t, "count hits bob", "5")

	late.expect(t, "unset pages ann", "ok")
	late.stderr.await(t, "this copy sets main.tenant.pages to nil, and other copies find an empty map there")

	// A later build must not lose the entries.
	b.listed.sharing.Empty = nil
	b.listed.expectForetoldRefusal(t, "a build without main.row.marks has stored values, which have a nil map there")
}

func emptyMapsKeepTheirIdentity(t *testing.T, b gapBuilds) {
	older := b.first.start(t)
	older.expect(t, "visit ann", "1")
	older.expect(t, "visit bob", "1")
	older.expect(t, "visit carl", "1")
	one, other := b.listed.start(t), b.listed.start(t)

	one.expect(t, "hold pages ann", "ok")
	one.expect(t, "collect", "ok")
	other.expect(t, "count pages ann", "1")
	one.expect(t, "count held", "2")
	other.expect(t, "count pages ann", "3")

	other.expect(t, "show pages bob", "true 0 0")
	const aliased = "stores the empty map of main.tenant.pages in a second place"
	if text := one.stderr.String() + other.stderr.String(); strings.Contains(text, aliased) {
		t.Errorf("assignments are reported:\n%s", text)
	}
	one.expect(t, "alias pages bob", "ok")
	one.stderr.await(t, aliased)
	other.expect(t, "count pages alias", "1")
	other.expect(t, "count pages bob", "2")
	b.listed.start(t).expect(t, "count pages bob", "3")

	// A map that this copy knows already cannot take the place of the empty one.
	one.expect(t, "hold pages carl", "ok")
	other.expect(t, "replace pages ann", "ok")
	one.expect(t, "count pages carl", "4")
	one.send("count held")
	one.awaitExit(t, protocol.ExitFatal)
	one.stderr.await(t, "assigns to the empty map that main.tenant.pages had before")
}

func copiesAgreeOnEachEmptyMap(t *testing.T, b gapBuilds) {
	const tenants = 300
	b.first.start(t).expect(t, fmt.Sprint("tenants ", tenants), "ok")

	copies := []*runningCopy{b.listed.start(t), b.listed.start(t), b.listed.start(t)}
	var counting sync.WaitGroup
	for _, c := range copies {
		counting.Go(func() {
			for i := range tenants {
				c.ask(fmt.Sprint("hold pages ", i))
				c.ask("count held")
			}
		})
	}
	counting.Wait()

	for _, c := range append(copies, b.listed.start(t)) {
		for i := range tenants {
			c.expect(t, fmt.Sprint("show pages ", i), fmt.Sprint("true 1 ", len(copies)))
		}
	}
}

func emptyMapsMoveWithTheirElements(t *testing.T, b gapBuilds) {
	older := b.first.start(t)
	older.expect(t, "append 1", "ok")
	older.expect(t, "append 2", "ok")
	one, other := b.listed.start(t), b.listed.start(t)
	other.expect(t, "show marks 0", "true 0 0")

	one.expect(t, "count marks 0", "1")
	one.expect(t, "swap", "ok")
	other.expect(t, "count marks 1", "2")
	other.expect(t, "count marks 0", "1")
	one.expect(t, "append 3", "ok")
	other.expect(t, "count marks 1", "3")
	if text := one.stderr.String(); strings.Contains(text, "in a second place") {
		t.Errorf("a move is reported:\n%s", text)
	}

	// The older copy resets the fields that it lacks.
	older.expect(t, "renumber 1", "ok")
	one.expect(t, "count marks 1", "1")
	other.expect(t, "count marks 1", "2")
}

func lazyEntriesGetEmptyMaps(t *testing.T, b gapBuilds) {
	b.first.start(t).expect(t, fmt.Sprint("tenants ", 2*protocol.LazyEntries), "ok")
	one, other := b.listed.start(t), b.listed.start(t)
	one.expect(t, "show pages 700", "true 0 0")
	other.expect(t, "count pages 700", "1")
	one.expect(t, "count pages 700", "2")
	one.expect(t, "count pages 701", "1")
	other.expect(t, "count pages 701", "2")
}

func importedValuesGetEmptyMaps(t *testing.T, b gapBuilds) {
	state := openKeptState(t, t.TempDir())
	older := b.first.withStateAt(state).start(t)
	older.expect(t, "visit ann", "1")
	older.expect(t, "visit bob", "1")
	b.second.withStateAt(copyThroughGateway(t, state, "before")).expectRefusal(t, "main.tenant.pages is new")

	b.listed.withStateAt(state).start(t).expect(t, "count pages ann", "1")
	imported := copyThroughGateway(t, state, "after")
	b.second.withStateAt(imported).expectRefusal(t, "a build without main.tenant.pages has stored values")

	c := b.listed.withStateAt(imported).start(t)
	c.expect(t, "count pages ann", "2")
	c.expect(t, "count pages bob", "1")
}

func elementsNeedOneActiveCopy(t *testing.T, b gapBuilds) {
	b.first.start(t).expect(t, "members 3", "ok")
	b.listed.expectForetoldRefusal(t, "main.member.roles is new")
	b.listed.withEmpty("main.member.roles").expectForetoldRefusal(t, "is inside the elements of a map[string]main.member", "set active: one")
}

func elementsGetEmptyMaps(t *testing.T, b gapBuilds, members int) {
	older := b.first.start(t)
	older.expect(t, fmt.Sprint("members ", members), "ok")
	older.expect(t, "visit ann", "1")
	b.listed.expectRefusal(t, "main.member.roles is new") // as a standby
	older.kill(t)

	server := b.listed.withEmpty("main.member.roles")
	for round := range 3 {
		c := server.start(t)
		c.expect(t, "count pages ann", fmt.Sprint(round+1))
		c.expect(t, "count roles 1", fmt.Sprint(round+1))

		// The entry changes while a client holds its map.
		c.expect(t, "hold roles 2", "ok")
		c.expect(t, "age roles 2", fmt.Sprint(round+3))
		c.expect(t, "count held", fmt.Sprint(round+1))

		// A lazy map stores the empty maps of its entries before it forgets any.
		fresh := fmt.Sprint("roles ", 4+round)
		c.expect(t, "hold "+fresh, "ok")
		c.expect(t, "miss", "0")
		c.expect(t, "count held", "1")
		c.expect(t, "count "+fresh, "2")
		c.expect(t, "count roles 3", fmt.Sprint(round+1))
		if round > 0 {
			c.expect(t, fmt.Sprint("count roles ", 3+round), "3")
		}
		c.kill(t)
	}
}

// The first build is the upgrade here, and the second is the rollback.
func rollbacksNameDroppedData(t *testing.T, b gapBuilds) {
	running := b.second.start(t)
	running.expect(t, "visit ann", "1")
	running.expect(t, "count pages ann", "1")

	dropping := b.first.withDropsOf(t, b.first.expectRefusal(t, "the field main.tenant.pages is stored"))
	dropping.expectCompatible(t, "this build drops main.tenant.pages. Older copies and a rollback will find it out of date")
	upgraded := dropping.start(t)
	upgraded.expect(t, "visit ann", "2")

	// No value lacks the fields so far.
	const outdated = "another build has dropped main.tenant.rank, so its stored values may be out of date"
	b.second.expectCompatible(t, outdated)
	early := b.second.start(t)
	early.expect(t, "count pages ann", "2")
	early.stderr.await(t, outdated)

	upgraded.expect(t, "visit bob", "1")
	const lacking = "a build without main.tenant.pages has stored values, which have a nil map there"
	running.stderr.await(t, "stop either this copy or those of the other build, because "+lacking)
	b.second.expectForetoldRefusal(t, lacking, "a build without main.tenant.parent", "distgear state import")

	b.listed.expectForetoldRefusal(t, "a build without main.tenant.rank has stored values, which have a zero there; list it in added:", "distgear state import")
	running.expect(t, "visit ann", "3")

	b.listed.sharing.Added = slices.Concat(newReferences, dropping.sharing.Dropped)
	b.listed.sharing.Added = slices.DeleteFunc(b.listed.sharing.Added, func(name string) bool { return slices.Contains(newMaps, name) })
	rolledBack := b.listed.start(t)
	rolledBack.expect(t, "count pages ann", "3")
	rolledBack.expect(t, "count pages bob", "1")
}

func olderStandbysForwardPastADrop(t *testing.T, b gapBuilds) {
	older := b.listed.withEmpty("main.member.roles")
	active := older.start(t)
	active.expect(t, "visit ann", "1")
	must(t, active.process.Signal(syscall.SIGTERM))
	testkit.Receive(t, "the exit of the older copy", active.exit)

	upgraded := b.first.withDropsOf(t, b.first.expectRefusal(t, "the field main.tenant.rank is stored")).start(t)
	upgraded.expect(t, "visit ann", "2")
	standby, _ := older.startWithRole(t)

	upgraded.expect(t, "visit bob", "1")
	standby.stderr.await(t, "this standby keeps forwarding its clients, but exits if it is to take over, because a build without main.tenant.rank")
	standby.dial(t).expect(t, "visit bob", "2")

	upgraded.kill(t)
	standby.awaitExit(t, protocol.ExitRefused)
}
