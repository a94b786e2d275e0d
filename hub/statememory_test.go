package hub_test

import (
	"bytes"
	"runtime"
	"testing"

	"github.com/distgear/distgear/hub"
	"github.com/distgear/distgear/internal/machine/program/heap/heaptest"
	"github.com/distgear/distgear/internal/program/relay"
	"github.com/distgear/distgear/internal/test/testkit"
)

func TestDurableState_PacesTheGarbageCollector(t *testing.T) {
	t.Parallel()
	h := startHub(t, hub.Config{Listen: "127.0.0.1:0", Dir: t.TempDir(), ProgramMemory: 1 << 30})
	c := joinText(t, relay.Config{Hub: h.URL(), Name: "large", Build: "any", Durable: true, TTL: 3 * testkit.TTL})

	// Before its first collection a pacer takes all memory outside the heaps for garbage. These bytes are enough of that,
	// whatever other tests do.
	content := bytes.Repeat([]byte("text"), 1<<20)
	defer runtime.KeepAlive(content)
	grow := func(part int) {
		c.commit(heaptest.Records{}.Change(textRoot, heaptest.Numbers(uint64(part*len(content)), content)).Commit())
	}

	if grow(0); h.CollectionsForLedger() > 0 {
		t.Error("the hub has collected for a state of 4 MiB")
	}
	for part := 1; part < 9; part++ {
		grow(part)
	}
	testkit.Eventually(t, "a collection for a state of 36 MiB", func() bool { return h.CollectionsForLedger() > 0 })
}
