//go:build linux && (amd64 || arm64)

package conformance

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/compat"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestCopies_StoredValuesMeanTheSame(t *testing.T) {
	testkit.Long(t, "it needs several builds of its own")
	t.Parallel()
	s := buildCopies(t, "testdata/copies/meaning")

	t.Run("times in small maps", func(t *testing.T) { testTimesAsKeys(t, s.withNewState(t), "ok", "8 8 8 8") })
	t.Run("times in lazy maps", func(t *testing.T) { testTimesAsKeys(t, s.withNewState(t), "fill", "608 608 608 608") })
	t.Run("local zones", func(t *testing.T) { testLocalZones(t, s.withNewState(t)) })
	t.Run("settings", func(t *testing.T) { testReplacedSettings(t, s.withNewState(t)) })
	t.Run("reloaded settings", func(t *testing.T) { testReloadedSettings(t, s.withNewState(t)) })
	t.Run("keys", func(t *testing.T) { testSharedKeys(t, s.withNewState(t)) })
	t.Run("a state of 0.3.0", func(t *testing.T) { testStateWithShallowDigests(t, s) })
	t.Run("clocks", func(t *testing.T) { testClocks(t, s.withNewState(t)) })
}

// warnings returns what a copy of testdata/copies/meaning has said so far.
func (c *runningCopy) warnings(t *testing.T) string {
	t.Helper()
	c.expect(t, "warnings", "ok")
	c.stderr.await(t, "no more warnings")
	return strings.ReplaceAll(c.stderr.String(), "no more warnings\n", "")
}

func (c *runningCopy) expectNoWarnings(t *testing.T) {
	t.Helper()
	if said := c.warnings(t); said != "" {
		t.Errorf("the copy says:\n%s", said)
	}
}

func testTimesAsKeys(t *testing.T, s copiedServer, preparation, sizes string) {
	a, b := s.start(t, "one"), s.start(t, "one")
	b.expect(t, "count 01", "0")
	a.expect(t, preparation, "ok")
	b.expect(t, "count 01", "0")
	a.expect(t, "book 01", "ok")
	b.expect(t, "count 01", "1")
	b.expect(t, "same 01", "true")
	b.expect(t, "book 01", "ok")
	a.expect(t, "count 01", "2")
	a.expect(t, "same 01", "true")

	// A key that one copy has made and another has deleted comes back with the zones of the latter.
	a.expect(t, "book 02", "ok")
	b.expect(t, "cancel 02", "ok")
	a.expect(t, "count 02", "0")
	b.expect(t, "book 02", "ok")
	a.expect(t, "book 02", "ok")
	b.expect(t, "count 02", "2")
	a.expect(t, "sweep 02", "ok")
	b.expect(t, "count 02", "0")
	a.expectNoWarnings(t)
	b.expectNoWarnings(t)

	a.kill(t)
	b.kill(t)
	c, d := s.start(t, "one"), s.start(t, "one")
	c.expect(t, "book 01", "ok")
	c.expect(t, "count 01", "3")
	c.expect(t, "count 02", "0")
	d.expect(t, "sizes", sizes)
	d.expect(t, "same 01", "true")

	c.expect(t, "clear", "ok")
	d.expect(t, "count 01", "0")
	d.expect(t, "book 01", "ok")
	c.expect(t, "count 01", "1")
	c.expect(t, "sizes", "8 8 8 8")

	// What a copy cannot make one key, it reports, and it loses no entry.
	c.expect(t, "copied 01", "ok")
	c.stderr.await(t, "a map[time.Time]int has a key with a time.Location that the program has copied")
	d.expect(t, "count 03", "0")
	d.expect(t, "sizes", "9 8 8 8")
	d.stderr.await(t, "a map[time.Time]int has two entries for equal times")
	d.expect(t, "sweep 01", "ok")
	s.start(t, "one").expect(t, "sizes", "0 0 0 0")

	c.expect(t, "island 1", "ok")
	d.expect(t, "island 2", "ok")
	d.stderr.await(t, "a time.Location whose rules differ")
}

// The root began is a time in time.Local.
func testLocalZones(t *testing.T, s copiedServer) {
	first := s.withVariable("TZ=Europe/Oslo").start(t, "one")
	first.expect(t, "sell", "8")
	s.withVariable("TZ=Europe/Rome").start(t, "one").expectNoWarnings(t)

	// This zone differs only in summer.
	moved := s.withVariable("TZ=Africa/Lagos")
	said := moved.start(t, "one").warnings(t)
	if !strings.Contains(said, "this copy has another local time zone than an earlier one") {
		t.Fatalf("the copy says:\n%s", said)
	}

	s.withVariable("TZ=Europe/Oslo").start(t, "one").expectNoWarnings(t)
	moved.withDropsOf(t, said).start(t, "one").expectNoWarnings(t)
}

const allSettings = "banner secret admins apiKeys prices users first salt ends limit motto chief aliases patterns proxy modulus optional signer peer"

// The kept state of 0.3.0 lacks these.
const laterSettings = " isOpen replicas weekdays opens database"

var replacedSetting = regexp.MustCompile(`(?m)^distgear: (\S+) starts with another value than in the first copy`)

func expectNamedSettings(t *testing.T, said string, want []string) {
	t.Helper()
	var named []string
	for _, match := range replacedSetting.FindAllStringSubmatch(said, -1) {
		named = append(named, strings.TrimPrefix(match[1], "main.settings."))
	}
	if !slices.Equal(slices.Sorted(slices.Values(named)), slices.Sorted(slices.Values(want))) {
		t.Errorf("the copy names %v; want %v", named, want)
	}
}

func testReplacedSettings(t *testing.T, s copiedServer) {
	first := s.start(t, "one")
	first.expect(t, "sell", "8")
	first.kill(t)
	s.start(t, "one").expectNoWarnings(t)

	changed := s.start(t, "two")
	changed.expect(t, "banner", "one")
	said := changed.warnings(t)
	want := strings.Fields(allSettings + laterSettings)
	expectNamedSettings(t, said, append(want, "main.login.phrase"))
	if strings.Contains(said, "two") {
		t.Errorf("the copy prints a value:\n%s", said)
	}

	// Both pieces of advice work.
	for _, advice := range []string{"list main.settings.secret in shared:", "list main.settings.secret in settings:"} {
		if !strings.Contains(said, advice) {
			t.Errorf("the copy does not say %q:\n%s", advice, said)
		}
	}
	for i := range want {
		want[i] = "main.settings." + want[i]
	}
	s.sharing.Shared = append(want, "main.login.phrase")
	s.start(t, "two").expectNoWarnings(t)

	s.sharing.Settings, s.sharing.Shared = s.sharing.Shared, nil
	advised := s.start(t, "two")
	advised.expect(t, "banner", "two")
	advised.expect(t, "sell", "7")
	expectNamedSettings(t, advised.warnings(t), []string{"database"}) // it has a random part, and so stays shared
}

func testReloadedSettings(t *testing.T, s copiedServer) {
	for _, name := range strings.Fields(allSettings + laterSettings) {
		s.sharing.Shared = append(s.sharing.Shared, "main.settings."+name)
	}
	first := s.start(t, "one")
	first.expect(t, "reload two", "ok")
	s.start(t, "two").expectNoWarnings(t)

	// The hub drops the first struct once no copy has it.
	s = s.withNewState(t)
	first = s.start(t, "one")
	first.expect(t, "reload two", "ok")
	first.kill(t)
	changed := s.start(t, "three")
	changed.expect(t, "reloaded", "two")
	said := changed.warnings(t)
	expectNamedSettings(t, said, []string{"main.login.phrase"})
	if !strings.Contains(said, "list main.server.reloaded in settings:") {
		t.Errorf("the advice is not for the pointer that the server assigns:\n%s", said)
	}

	s.sharing.Settings = []string{"main.server.reloaded"}
	advised := s.start(t, "three")
	advised.expect(t, "reloaded", "three")
	expectNamedSettings(t, advised.warnings(t), nil)
	changed.expect(t, "reloaded", "two")
}

// In the kept state, one copy of version 0.3.0 has got "fill", "book 01" and "sell", and the next one "book 02".
func testStateWithShallowDigests(t *testing.T, s copiedServer) {
	// The stored seed fits only the processor and the release of Go that have drawn it.
	s.sharing.Own, s.sharing.Dropped = []string{"main.varying.seed"}, []string{"main.varying.seed", "hash/maphash.Seed"}
	open := func() copiedServer {
		dir := t.TempDir()
		compat.Unpack(t, "../../compat/testdata/meaning/state-1.tgz", dir)
		return s.withStateAt(openKeptState(t, dir))
	}

	kept := open()
	same := kept.start(t, "one")
	same.expect(t, "count-fixed 01", "1")
	same.expect(t, "book 02", "ok")
	same.expect(t, "count-fixed 02", "2")
	same.expect(t, "sweep 02", "ok")
	same.expect(t, "sell", "7")
	expectNamedSettings(t, same.warnings(t), nil)

	// The state has adopted the digests of that copy.
	changed := kept.start(t, "two")
	changed.expect(t, "sizes", "608 608 608 608")
	expectNamedSettings(t, changed.warnings(t), strings.Fields(allSettings+laterSettings+" main.login.phrase"))

	// Without them, a copy can judge only strings, numbers, lengths and credentials.
	expectNamedSettings(t, open().start(t, "two").warnings(t), strings.Fields("banner secret admins apiKeys signer"))
}

func testSharedKeys(t *testing.T, s copiedServer) {
	// This is the state of a release that left such keys to each copy.
	earlier := s
	earlier.sharing.Own = []string{"main.server.exchange"}
	old := earlier.start(t, "one")
	ownKeys := old.ask("keys")

	// A certificate of package tls stays each copy's own unless it is listed.
	_, ownCertificate, _ := strings.Cut(ownKeys, " ")
	if _, certificate, _ := strings.Cut(s.start(t, "one").ask("keys"), " "); certificate == ownCertificate {
		t.Error("a tls.Certificate is shared by default")
	}

	s.sharing.Shared = []string{"main.server.certificate"}
	a := s.start(t, "one")
	keys := a.ask("keys")
	b := s.start(t, "one")
	b.expect(t, "keys", keys)
	b.expectNoWarnings(t)
	if old.expect(t, "keys", ownKeys); keys == ownKeys {
		t.Errorf("two generated keys are both %s", keys)
	}
}

func testClocks(t *testing.T, s copiedServer) {
	a := s.start(t, "one")
	a.expect(t, "touch", "ok")
	b := s.start(t, "one")
	a.expect(t, "touch", "ok")
	b.expect(t, "touched", "true")
	b.expectNoWarnings(t)

	b.expect(t, "lag 1h", "ok")
	a.expect(t, "sell", "8")
	b.expect(t, "sell", "7")
	b.stderr.await(t, "the clock of this machine was set")
	b.stderr.await(t, "ahead of this copy's, so the two disagree on the age of stored times")
	a.expectNoWarnings(t)
}
