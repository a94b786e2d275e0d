//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// settingsOf returns what the server in testdata/copies/deployment makes of a name: for its settings, and for a session.
func settingsOf(name string) (all, ofSession string) {
	common := fmt.Sprintf("secret-%[1]s %[2]d password-%[1]s %[3]v token-%[1]s admin-%[1]s", name, len(name), strings.Split(name, ""))
	return fmt.Sprintf("banner-%s %d %s", name, len(name), common), common + " theme-" + name + " true"
}

func (c *runningCopy) expectSettings(t *testing.T, name string) {
	t.Helper()
	all, _ := settingsOf(name)
	c.expect(t, "settings", all)
}

func (c *runningCopy) expectSilence(t *testing.T) {
	t.Helper()
	if said := c.stderr.String(); strings.Contains(said, "distgear:") {
		t.Errorf("the copy says: %s", said)
	}
}

// withoutSettings returns the server as it was before it had the key.
func (s copiedServer) withoutSettings() copiedServer {
	s.sharing.Settings = nil
	return s
}

func TestCopies_Settings(t *testing.T) {
	t.Parallel()
	built := buildCopies(t, "testdata/copies/deployment")
	built.options.Modes = []string{protocol.ModeVerify}
	for name, test := range map[string]func(*testing.T, copiedServer){
		"follow the deployment":            settingsFollowTheDeployment,
		"a field becomes a setting":        fieldsBecomeSettings,
		"generated values":                 generatedValuesStayShared,
		"changes are reported":             changedSettingsAreReported,
		"join after a function":            startUpSetsNothingBack,
		"a container is made at first use": lateValuesAreSharedWhole,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, built.withNewState(t))
		})
	}
}

func settingsFollowTheDeployment(t *testing.T, s copiedServer) {
	a := s.start(t, "a", "key")
	a.expect(t, "login", "ok")
	b := s.start(t, "bcd", "key")
	for name, c := range map[string]*runningCopy{"a": a, "bcd": b} {
		_, ofSession := settingsOf(name)
		c.expectSettings(t, name)
		c.expect(t, "session", ofSession)
		c.expectSilence(t)
	}

	// A build without the key stores its values, and changes none of the others'.
	_, ofSession := settingsOf("ef")
	c := s.withoutSettings().start(t, "ef", "key")
	c.expectSettings(t, "ef")
	c.expect(t, "session", ofSession)
	c.expect(t, "sell", "9")
	b.expect(t, "sell", "8")
	b.expectSettings(t, "bcd")
}

func fieldsBecomeSettings(t *testing.T, s copiedServer) {
	const erased = "the state no longer has the old values of "
	old := s.withoutSettings().start(t, "old", "key")
	old.expect(t, "login plainly", "ok")

	upgraded := s.start(t, "newer", "key")
	upgraded.expectSettings(t, "newer")
	upgraded.expect(t, "plain session", "secret-newer")
	upgraded.stderr.await(t, "stay in the state while a copy runs that may use them")
	upgraded.expect(t, "sell", "9")
	old.expect(t, "sell", "8")
	old.expectSettings(t, "old")

	// An old build that comes back has the values of its own start, before and after the old ones are erased.
	back := s.withoutSettings().start(t, "back", "key")
	back.expectSettings(t, "back")
	back.expectSilence(t)
	last := s.start(t, "last", "key")
	upgraded.kill(t)
	old.kill(t)
	back.expect(t, "sell", "7")
	back.expectSettings(t, "back")
	back.kill(t)
	last.stderr.await(t, erased)
	last.expectSettings(t, "last")

	again := s.withoutSettings().start(t, "again", "key")
	again.expectSettings(t, "again")
	again.expect(t, "plain session", "secret-again")
	again.expect(t, "sell", "6")
	again.expectSilence(t)
}

func generatedValuesStayShared(t *testing.T, s copiedServer) {
	a := s.withoutSettings().start(t, "a", "")
	key := a.ask("key")
	a.kill(t)
	b := s.start(t, "b", "")
	b.expectSettings(t, "b")
	b.expect(t, "key", key)
	b.stderr.await(t, "main.database.password stay in the state, and a rollback uses them again")
	b.kill(t)
	a = s.withoutSettings().start(t, "a", "")
	a.expect(t, "key", key)
	a.expectSettings(t, "a")

	s = s.withNewState(t)
	a, b = s.start(t, "a", ""), s.start(t, "b", "")
	key = a.ask("key")
	b.expect(t, "key", key)
	b.expectSettings(t, "b")
	b.expectSilence(t)

	given := s.start(t, "c", "given")
	given.expect(t, "key", "given")
	given.stderr.await(t, "an earlier copy has generated main.config.key, and this one was given a value")
	b.expect(t, "key", key)

	again := s.start(t, "d", "")
	again.stderr.await(t, "earlier copies were given a value for main.config.key")
	if next := again.ask("key"); next == key || next == "given" {
		t.Errorf("the key is %s again", next)
	}
	s.start(t, "e", "").expect(t, "key", again.ask("key"))
	given.expect(t, "key", "given")
}

func changedSettingsAreReported(t *testing.T, s copiedServer) {
	a, b := s.start(t, "a", "key"), s.start(t, "b", "key")
	a.expect(t, "login", "ok")
	a.expect(t, "pick", "ok")
	a.stderr.await(t, "stores a pointer to a part of the setting main.server.admins")

	a.expect(t, "change", "ok")
	b.expect(t, "sell", "9")
	b.expectSettings(t, "b")
	a.stderr.await(t, "the setting main.server.banner has changed")
	a.stderr.await(t, "the setting main.server.admins has changed")
	a.stderr.await(t, "the setting main.aliases has changed")
	a.stderr.await(t, "the state points to the variable main.table, which has changed")

	b.expect(t, "change", "ok")
	b.send("exit")
	b.awaitExit(t, 0)
	b.stderr.await(t, "the setting main.server.banner has changed")
}

func startUpSetsNothingBack(t *testing.T, s copiedServer) {
	a := s.start(t, "a", "key")
	a.expect(t, "sell", "9")
	b := s.start(t, "b", "key")
	b.expect(t, "sell", "8")

	// A later call is the program's own business, and joins no second time.
	b.expect(t, "reload", "ok")
	a.expect(t, "sell", "9")
}

func lateValuesAreSharedWhole(t *testing.T, s copiedServer) {
	a, b := s.start(t, "a", "key"), s.start(t, "b", "key")
	a.expect(t, "count", "map[TEA:1] a")
	b.expect(t, "count", "map[TEA:2] b")
	s.start(t, "c", "key").expect(t, "count", "map[TEA:3] c")
	a.expect(t, "count", "map[TEA:4] a")
	b.expectSilence(t)
}

func TestCopies_StoredHandlesActAsClosed(t *testing.T) {
	t.Parallel()
	s := buildCopies(t, "testdata/copies/handles").withNewState(t)
	answer := func(isOpen bool, count int) (text string) {
		for _, path := range []string{"/h1", "/h2", "/hijack"} {
			text += fmt.Sprintf("%s ann %[2]t %[2]t %[2]t event; ", path, isOpen)
		}
		return text + fmt.Sprint(count)
	}

	a := s.start(t, "a")
	a.expect(t, "visit", answer(true, 3))
	a.expect(t, "use", answer(true, 6))
	a.kill(t)

	b := s.start(t, "b")
	b.expect(t, "use", answer(false, 3))
	b.stderr.await(t, "b: audited")
	b.stderr.await(t, "msg=used path=/hijack")
	testkit.Eventually(t, "the report of a changed variable", func() bool {
		b.ask("use")
		return strings.Contains(b.stderr.String(), "the state points to the variable main.visits, which has changed")
	})
	if said := a.stderr.String(); strings.Contains(said, "means nothing to any other build") {
		t.Errorf("the state is bound to the build: %s", said)
	}
}
