//go:build linux && (amd64 || arm64)

package conformance

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
	"github.com/distgear/distgear/internal/woven/protocol"
)

func TestLazyMapsOfCopies(t *testing.T) {
	testkit.Long(t, "its programs take seconds to build and run")
	t.Parallel()
	built := buildCopies(t, "testdata/copies/lazymaps")

	for name, test := range sampleOfMap(t, 1, map[string]func(*testing.T, copiedServer){
		"agree with a model": testLazyMapsAgainstModel, "exceed the memory": testLazyMapBeyondMemory,
	}) {
		t.Run(name, func(t *testing.T) { test(t, built.withNewState(t)) })
	}

	t.Run("odd keys and sync.Map", func(t *testing.T) {
		server := built.withNewState(t)
		a, b := server.start(t), server.start(t)
		for i, c := range []*runningCopy{a, a, b, b, a} {
			c.expect(t, "nan 600", fmt.Sprint(600*(i+1), 600*(i+1)))
		}

		a.expect(t, "store 1500", "ok")
		b.expect(t, "drain", "1500")
		a.expect(t, "drain", "0")
	})
}

// testLazyMapsAgainstModel has three copies work at once. One is always short of memory, and one is killed
// amid each third round.
func testLazyMapsAgainstModel(t *testing.T, server copiedServer) {
	short, verified := server, server
	verified.options.Modes = []string{protocol.ModeVerify}
	short.options.Memory = 4 << 20
	copies := []*runningCopy{server.start(t), short.start(t), verified.start(t)}

	for round := range testkit.Sized(3, 9) {
		for i, c := range copies {
			c.send(fmt.Sprint("random ", round*len(copies)+i))
		}
		for i, c := range copies {
			if i == 2 && round%3 == 2 {
				c.send("random")
				copies[0].expect(t, "json", "true")
				c.kill(t)
				copies[i] = server.start(t)
			} else if got := c.answer(); got != "ok" {
				t.Fatalf("round %d, copy %d: %s", round, i, got)
			}
		}
	}
}

func testLazyMapBeyondMemory(t *testing.T, server copiedServer) {
	const atStart, sessions, limit = 600, 60_000, 48 // a session has 1 KiB; the limit is in MiB
	expectHeapBelow := func(c *runningCopy, most int) {
		t.Helper()
		if got, err := strconv.Atoi(c.ask("megabytes")); err != nil || got >= most {
			t.Fatalf("the heap has %d MiB, want less than %d; error %v", got, most, err)
		}
	}

	server.options.Memory = limit << 20
	maker := server.start(t)
	maker.expect(t, fmt.Sprint("add ", sessions-atStart), "ok")
	expectHeapBelow(maker, limit)
	maker.kill(t)

	joiner := server.start(t)
	joiner.expect(t, "get 55555", "55555")
	expectHeapBelow(joiner, limit/8)
	joiner.expect(t, "sum", strconv.Itoa(sessions*(sessions-1)/2))
	expectHeapBelow(joiner, limit)
}
