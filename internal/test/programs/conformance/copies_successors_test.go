//go:build linux && (amd64 || arm64)

package conformance

import (
	"strings"
	"testing"
)

func TestCopies_UpgradesOfInheritedWork(t *testing.T) {
	t.Parallel()
	for name, test := range sampleOfMap(t, 1, map[string]func(*testing.T){
		"literals": marksKeepTheNamesOfLiterals,
		"duties":   newBuildsInheritOldDuties,
		"generic":  newBuildsInheritValuesOfGenericCode,
		"refusal":  buildsWithoutATimerAreRefused,
	}) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t)
		})
	}
}

// successor returns the server with the same state in a build of testdata/copies/successors.
func (s copiedServer) successor(t *testing.T, build string) copiedServer {
	built := buildCopiesWith(t, "testdata/copies/successors", build+".yaml", "-tags="+build)
	s.options.Binary, s.sharing = built.options.Binary, built.sharing
	return s
}

func marksKeepTheNamesOfLiterals(t *testing.T) {
	plain := buildCopies(t, "testdata/copies/successors").withNewState(t)
	marked := plain.successor(t, "first")

	older := plain.start(t)
	older.expect(t, "hook a", "waiting")
	older.expect(t, "", "")

	// The heir stores the last two hooks, from its copy of their literals.
	dying, heir := marked.start(t), marked.start(t)
	heir.expect(t, "call", "a1 a2 a3 a3")
	older.kill(t)
	dying.expect(t, "hook b", "waiting")
	dying.kill(t)
	heir.awaitAnswer(t, "call", "a1 a2 a3 a3 b1 b2 b3 b3")
	plain.start(t).expect(t, "call", "a1 a2 a3 a3 b1 b2 b3 b3")
}

func newBuildsInheritOldDuties(t *testing.T) {
	first := copiedServer{}.successor(t, "first").withNewState(t)
	older := first.start(t)
	older.expect(t, "issue code", "code")
	older.dial(t).expect(t, "visit ann", "waiting")
	older.dial(t).expect(t, "watch bob", "waiting")

	second := first.successor(t, "second")
	second.expectRefusal(t, "the inherited work main.server.begin.timer-leave", "list that in renamed:")
	newer := second.withSetting(t, "renamed: main.server.begin=main.server.start").start(t)
	newer.expect(t, "list", "ann bob code")

	older.kill(t)
	newer.awaitAnswer(t, "list", "bob code")
	newer.stderr.await(t, "lacks the code for inherited work of main.server.begin.defer-unwatch")
	newer.expect(t, "hurry code", "ok")
	newer.awaitAnswer(t, "list", "bob expired-code")
}

func newBuildsInheritValuesOfGenericCode(t *testing.T) {
	first := copiedServer{}.successor(t, "first").withNewState(t)
	older := first.start(t)
	older.dial(t).expect(t, "sit ann", "waiting")
	older.expect(t, "list", "ann-function ann-int ann-parameter ann-value")

	newer := first.successor(t, "second").start(t)
	newer.expect(t, "list", "ann-function ann-int ann-parameter ann-value")
	older.kill(t)
	newer.awaitAnswer(t, "list", "")
}

func buildsWithoutATimerAreRefused(t *testing.T) {
	first := copiedServer{}.successor(t, "first").withNewState(t)
	older := first.start(t)
	older.expect(t, "issue code", "code")
	older.expect(t, "watch ann", "waiting")
	older.expect(t, "", "code")

	wrong := first.successor(t, "wrong")
	refusal := wrong.expectRefusal(t, "its pending timers would never fire")
	if strings.Count(refusal, "is stored") != 1 {
		t.Errorf("the deferred call or its method is a reason too:\n%s", refusal)
	}

	// The entry discards the old timers of the statement, and not its new ones.
	dropping := wrong.withDropsOf(t, refusal)
	dying, heir := dropping.start(t), dropping.start(t)
	heir.expect(t, "list", "code")
	older.expect(t, "issue issuenew", "code issuenew")
	older.kill(t)
	dying.expect(t, "issue new", "code issuenew")
	dying.kill(t)
	heir.expect(t, "hurry new", "ok")
	heir.awaitAnswer(t, "list", "code")
}
