//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// builds are those of testdata/copies/upgrades, with one state.
type builds struct{ first, second, wrong copiedServer }

// referencesOfSecond are the fields of the second build that are nil in the values of the first.
var referencesOfSecond = []string{"main.cart.mail", "main.item.note", "main.item.extra"}

func TestCopies_Upgrades(t *testing.T) {
	testkit.Long(t, "it needs several builds of its own")
	t.Parallel()
	const dir = "testdata/copies/upgrades"
	first, second, wrong := buildCopies(t, dir), buildCopies(t, dir, "-tags=second"), buildCopies(t, dir, "-tags=wrong")
	for name, test := range sampleOfMap(t, 5, map[string]func(*testing.T, builds){
		"values":   buildsAgreeOnAllValues,
		"fields":   olderBuildsKeepNewFields,
		"unknown":  olderBuildsPassOnWhatTheyLack,
		"hazards":  hazardsOfUpgradesAreReported,
		"refusal":  wrongBuildsAreRefused,
		"closures": closuresKeepTheirMeaning,
		"fixed":    fixedTypesMustNotChange,
		"renamed":  rootsAndLiteralsAreRenamed,
		"reused":   oldNamesOfRenamedAreNotReused,
		"added":    newFieldsOfModulesMustBeListed,
		"dropped":  droppedNamesAreRemembered,
		"advice":   adviceOfRefusalsWorks,
		"kept":     keptStatesAreRead,
	}) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := first.withNewState(t)
			s.options.Modes = []string{protocol.ModeVerify}

			b := builds{s, s, s}
			b.second.options.Binary, b.wrong.options.Binary = second.options.Binary, wrong.options.Binary
			b.second.sharing.Renamed = []string{"main.cart.sum=main.cart.total", "main.retired=main.pensioned"}
			b.second.sharing.Dropped = []string{"main.cart.legacy"}
			b.second.sharing.Added = referencesOfSecond
			test(t, b)
		})
	}
}

// expectRefusal starts a copy that must be refused for all the reasons, and returns what it has printed.
func (s copiedServer) expectRefusal(t *testing.T, reasons ...string) string {
	t.Helper()
	c := s.spawn(t)
	c.awaitExit(t, protocol.ExitRefused)
	for _, reason := range reasons {
		c.stderr.await(t, reason)
	}
	return c.stderr.String()
}

func (s copiedServer) withVariable(assignment string) copiedServer {
	s.options.Env = append(os.Environ(), assignment)
	return s
}

func (s copiedServer) withRenamed(entries ...string) copiedServer {
	s.sharing.Renamed = slices.Concat(s.sharing.Renamed, entries)
	return s
}

// With -runs N, the test has N rounds.
func buildsAgreeOnAllValues(t *testing.T, b builds) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	start := func(s copiedServer) *runningCopy {
		s.options.Env = append(os.Environ(), fmt.Sprint("GOGC=", 5+random.IntN(100)))
		return s.start(t)
	}

	steps, copies := 1+random.IntN(200), []*runningCopy{start(b.first)}
	copies[0].expect(t, fmt.Sprint("mutate ", steps), "ok")
	copies = append(copies, start(b.second), start(b.first), start(b.second))

	for round := range max(*runs, 60) {
		more, i := 1+random.IntN(20), random.IntN(len(copies))
		copies[i].expect(t, fmt.Sprint("mutate ", more), "ok")
		if steps += more; round%10 == 9 {
			copies[i].kill(t)
			copies[i] = start([]copiedServer{b.first, b.second}[i%2])
		}
		copies[random.IntN(len(copies))].expect(t, "verify", strconv.Itoa(steps))
	}
}

func olderBuildsKeepNewFields(t *testing.T, b builds) {
	older := b.first.start(t)
	older.expect(t, "buy ann", "1")
	older.expect(t, "fill 600", "ok")
	older.expect(t, "visit", "1")

	// A new field is zero in data, and has the value of the start-up in the spine.
	newer := b.second.start(t)
	newer.expect(t, "show ann", `7 <nil> "" 0 0 false <nil>`)
	newer.expect(t, "count 599", "599")
	newer.expect(t, "visit", "2")
	newer.expect(t, "coupon ann", `7 v "half" 1 1 true note`)
	newer.expect(t, "buy ann", "2")
	newer.kill(t)

	older.expect(t, "buy ann", "3")
	older.expect(t, "collect", "ok")
	b.first.start(t).expect(t, "buy ann", "4")
	newer = b.second.start(t)
	newer.expect(t, "show ann", `7 v "half" 1 1 true note`)

	older.expect(t, "more ann", "ok")
	older.stderr.await(t, "this build lacks main.item.gift")
	newer.expect(t, "show ann", `7 v "half" 1 1 false <nil>`)
	newer.expect(t, "count ann", "1")
}

func olderBuildsPassOnWhatTheyLack(t *testing.T, b builds) {
	older := b.first.start(t)
	older.expect(t, "buy ann", "1")
	newer := b.second.start(t)
	newer.ask("coupon ann")
	newer.expect(t, "closure ann", "ok")
	older.expect(t, "call ann", "ann")
	newer.ask("hook ann")
	newer.expect(t, "keep receipt", "ok")

	for command, message := range map[string]string{
		"call ann": "has stored this function, and this build lacks it", "payment ann": "lacks its type", "text ann": "points to main.cart.coupon",
		"use receipt": "the linker has left out its methods",
	} {
		if got := older.ask(command); !strings.Contains(got, message) {
			t.Errorf("%s: got %q, want a panic with %q", command, got, message)
		}
	}
	older.stderr.await(t, "another build has stored a main.voucher")
	newer.kill(t)
	older.expect(t, "collect", "ok")
	older.expect(t, "pass ann", "ok")

	newer = b.second.start(t)
	newer.expect(t, "call heir", "hook")
	newer.expect(t, "payment heir", "paid")
	newer.expect(t, "text heir", "half")
}

func hazardsOfUpgradesAreReported(t *testing.T, b builds) {
	older := b.first.start(t)
	older.expect(t, "guest", "ok")
	older.stderr.await(t, "shares what main.guest points to")

	b.second.withVariable("WITH_SEED=1").expectRefusal(t, "a main.cart of this copy's start-up is reachable from a new root")
	dropping := b.second
	dropping.sharing.Dropped = []string{"main.cart.legacy", "main.key"}
	dropping.expectRefusal(t, "main.key is listed in dropped:")

	older.expect(t, "replace", "ok")
	newer := b.second.start(t)
	newer.expect(t, "visit", "1")
	newer.stderr.await(t, "main.quota.hourly does not get its start-up value, because a copy has replaced main.server.quota")

	// No field announces this type, so the conflict shows only with its first value.
	older.expect(t, "mark", "ok")
	newer.awaitExit(t, protocol.ExitRefused)
	newer.stderr.await(t, "main.mark is stored as a value without size")
}

func wrongBuildsAreRefused(t *testing.T, b builds) {
	c := b.first.start(t)
	c.expect(t, "mutate 300", "ok")

	verdict := func(s copiedServer, compare string, exit int) string {
		s.options.Env = append(os.Environ(), protocol.EnvCompare+"="+compare)
		judged := s.spawn(t)
		judged.awaitExit(t, exit)
		return judged.stderr.String()
	}
	verdict(b.first, "1", 0)
	verdict(b.second, "1", 0)

	reasons := verdict(b.wrong, "", protocol.ExitRefused)
	if foretold := verdict(b.wrong, "1", protocol.ExitRefused); foretold != reasons {
		t.Errorf("the comparison says:\n%s\nthe join says:\n%s", foretold, reasons)
	}
	for _, want := range []string{
		"the field main.cart.sum is stored, and this build lacks it",
		"main.cart.legacy is stored as string, and is []uint8",
		"main.item.bits is stored as [70]uint8, and is [71]uint8",
		"main.key is the key of a stored map with the fields {id name}, and has {id name shop}",
		"the function main.greet func() string is stored",
		"main.wrapper is stored as a single pointer",
		"the type main.retired is stored, and this build lacks it",
	} {
		if !strings.Contains(reasons, want) {
			t.Errorf("the reasons lack %q:\n%s", want, reasons)
		}
	}

	rootless := b.second
	rootless.sharing.Roots = []string{"main.main.srv"}
	if got := verdict(rootless, "", protocol.ExitRefused); !strings.Contains(got, "the root main.totals is stored") {
		t.Errorf("without a root: %s", got)
	}
	b.second.start(t).expect(t, "verify", "300")
}

func closuresKeepTheirMeaning(t *testing.T, b builds) {
	copies := []*runningCopy{b.first.start(t)}
	copies[0].expect(t, "keep inlined", "ok")
	copies[0].expect(t, "keep twins", "ok")

	for _, c := range append(copies, b.first.start(t), b.second.start(t)) {
		c.expect(t, "use inlined", "a;b;c;d;1 0;nil;")
		c.expect(t, "use twins", "left;right;")
	}
}

func fixedTypesMustNotChange(t *testing.T, b builds) {
	c := b.first.start(t)
	for _, sample := range []string{"converted", "error", "rows", "seed", "untyped"} {
		c.expect(t, "keep "+sample, "ok")
	}
	b.first.start(t).expect(t, "use seed", c.ask("use seed"))

	// Without these instructions Go takes another hash function.
	b.first.withVariable("GODEBUG=cpu.aes=off").expectRefusal(t, "the stored bytes of hash/maphash.Seed depend on")

	for _, s := range []copiedServer{b.second, b.second.withVariable(protocol.EnvCompare + "=1")} {
		s.expectRefusal(t, "the stored bytes of main.point depend on its layout", "main.row is stored as [2]string, and is [3]string",
			"the variable main.errClosed is stored as *errors.errorString, and is *io/fs.PathError", "may mean a main.item or its first field at")
	}
}

func rootsAndLiteralsAreRenamed(t *testing.T, b builds) {
	const root = "main.sums=main.totals" // with this, the first build stores the root under a name that none has
	older := b.first.withRenamed(root).start(t)
	older.expect(t, "mutate 5", "ok")
	older.expect(t, "keep literal", "ok")

	reasons := b.second.expectRefusal(t, "the root main.sums is stored", "the function main.farewell.func func() string; name string is stored")
	literal := regexp.MustCompile(`samples_second.go:\d+ has (\S+) func\(\) string; name`).FindStringSubmatch(reasons)
	if literal == nil {
		t.Fatalf("the refusal lacks the literal's new name:\n%s", reasons)
	}

	newer := b.second.withRenamed(root, "main.farewell.func="+literal[1]).start(t)
	newer.expect(t, "verify", "5")
	newer.expect(t, "use literal", "goodbye literal")
	newer.expect(t, "keep literal", "ok")
	older.expect(t, "use literal", "bye literal")

	// The same code without the entries is no rollback: it would begin with an empty root.
	b.second.expectRefusal(t, "the root main.sums is stored")
}

func oldNamesOfRenamedAreNotReused(t *testing.T, b builds) {
	b.first.withRenamed("main.level=main.retired", "main.errClosed=main.errSoldOut", "main.totals=main.main.srv",
		"main.farewell=main.welcome").expectRefusal(t,
		"are both stored as main.level", "are both stored as main.errClosed", "are both stored as main.totals", "are both stored as main.farewell.func")

	// The advice is an old name that was never used.
	advised := b.first.withRenamed("main.level=main.retired", "main.unused=main.level")
	advised.start(t).expect(t, "mutate 300", "ok")
	advised.start(t).expect(t, "verify", "300")
}

func newFieldsOfModulesMustBeListed(t *testing.T, b builds) {
	const reason = "lru.Cache.evictions is new"
	older := b.first.start(t)
	older.expect(t, "visit", "1")
	running := b.second.start(t)
	running.expect(t, "visit", "2")

	older.expect(t, "keep cache", "ok")
	running.send("use cache")
	running.awaitExit(t, protocol.ExitRefused)
	running.stderr.await(t, reason)
	b.second.expectRefusal(t, reason)

	b.second.sharing.Added = slices.Concat(referencesOfSecond, []string{"lru.Cache.evictions"})
	b.second.start(t).expect(t, "use cache", "*lru.Cache &{0 3}")
}

func droppedNamesAreRemembered(t *testing.T, b builds) {
	b.first.start(t).expect(t, "mutate 5", "ok")

	dropping := b.first
	dropping.sharing.Own, dropping.sharing.Dropped = []string{"main.cart.text", "main.server.mu"}, []string{"main.cart.text", "main.server.mu", "main.totals"}
	dropping.expectRefusal(t, "the root main.totals is listed in dropped:, and this build has it")
	dropping.sharing.Roots = []string{"main.main.srv"}
	c := dropping.start(t)
	c.expect(t, "collect", "ok")
	c.stderr.await(t, "this build drops main.server.mu. That is a lock")

	rolledBack := b.first.start(t)
	rolledBack.expect(t, "verify", "5")
	rolledBack.stderr.await(t, "another build has dropped main.cart.text")
	rolledBack.stderr.await(t, "another build has dropped main.totals")

	b.second.expectRefusal(t, "another build has dropped main.cart.text")
	b.second.withVariable(protocol.EnvCompare+"=1").expectRefusal(t, "another build has dropped main.cart.text")
	b.second.sharing.Added = slices.Concat(referencesOfSecond, dropping.sharing.Dropped)
	b.second.start(t).expect(t, "verify", "5")
}

func adviceOfRefusalsWorks(t *testing.T, b builds) {
	older := b.first.start(t)
	older.expect(t, "mutate 300", "ok")
	older.expect(t, "fill 3", "ok")

	owning := b.first
	owning.sharing.Own = []string{"main.cart.text"}
	owning.expectRefusal(t, "main.cart.text is stored, and in this build each copy has its own; list it in shared: or dropped:")
	sharing := b.first
	sharing.sharing.Shared = []string{"main.cart.text"}
	sharing.start(t).expect(t, "verify", "300")

	// A field and a type get their old names back, as the refusal has them, and another field is given up.
	unlisted := b.second
	unlisted.sharing.Renamed, unlisted.sharing.Dropped = nil, nil
	unlisted.expectRefusal(t, "the field main.cart.sum is stored", "the type main.retired is stored")
	renaming := unlisted.withSetting(t, "renamed: main.cart.sum=main.cart.total, main.retired=main.pensioned")
	renaming.withDropsOf(t, renaming.expectRefusal(t, "the field main.cart.legacy is stored")).start(t).expect(t, "verify", "300")

	// This build is no rollback, so it must also give up what the second has added.
	dropping := owning.withSetting(t, "dropped: main.cart.text")
	dropping.withDropsOf(t, dropping.expectRefusal(t, "the field main.cart.coupon is stored")).start(t).expect(t, "count 2", "2")
}
