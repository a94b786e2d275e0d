package objects

import (
	"sync"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// A watcher may load an entry as soon as it is notified, and a load takes no lock.
func TestAloneMap_RemovesBeforeItNotifies(t *testing.T) {
	const hour = 3600 * 1000 // ms

	removals := map[string]func(*aloneMap){
		"expiry": func(a *aloneMap) {
			a.mu.Lock()
			defer a.mu.Unlock()
			a.expire(a.now() + hour)
		},
		"destroy": (*aloneMap).destroy,
	}
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			m := &MapCore{Base: &Base{}}
			a := newAloneMap(m, &aloneNumbers{})
			a.hasName = true
			defer a.Lost()

			watch := func() *watcher {
				w := &watcher{m: m, allKeys: true, changed: make(chan struct{}, 1)}
				if err := a.watch(t.Context(), w); err != nil {
					t.Fatal(err)
				}
				return w
			}
			first, second := watch(), watch()

			store := &aloneOp{MapOp: MapOp{Verb: proto.VerbMapStore, TTL: hour}, key: "rk"}
			fill := func() { store.newKey, store.value = "k", newCell(1) }
			if _, _, err := a.call(t.Context(), store, "k", fill); err != nil {
				t.Fatal(err)
			}
			<-first.changed

			var removing sync.WaitGroup
			second.mu.Lock() // stops the map right after it has notified first
			removing.Go(func() { remove(a) })
			<-first.changed
			if a.entry("k").current() != nil {
				t.Error("the entry is still there when a watcher learns of its removal")
			}
			second.mu.Unlock()
			removing.Wait()
		})
	}
}
