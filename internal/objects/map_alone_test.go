package objects

import (
	"sync"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// A watcher may load an entry as soon as it is notified, and a load takes no lock.
func TestAloneMap_RemovesBeforeItNotifies(t *testing.T) {
	const hour = 3600 * 1000 // ms

	removals := map[string]func(*aloneMap[string, int]){
		"expiry": func(a *aloneMap[string, int]) {
			a.mu.Lock()
			defer a.mu.Unlock()
			a.expire(a.now() + hour)
		},
		"destroy": (*aloneMap[string, int]).destroy,
	}
	for name, remove := range removals {
		t.Run(name, func(t *testing.T) {
			m := &Map[string, int]{Base: &Base{}, keys: newKeyCodec[string]()}
			a := newAloneMap(m, &aloneNumbers{})
			a.hasName = true
			defer a.close()

			watch := func() *watcher[string, int] {
				w := &watcher[string, int]{m: m, allKeys: true, changed: make(chan struct{}, 1)}
				if err := a.watch(t.Context(), w); err != nil {
					t.Fatal(err)
				}
				return w
			}
			first, second := watch(), watch()

			store := &MapOp[string, int]{Verb: proto.VerbMapStore, Key: "k", Value: 1, TTL: hour}
			if _, err := a.call(t.Context(), "store", store); err != nil {
				t.Fatal(err)
			}
			<-first.changed

			var removing sync.WaitGroup
			second.mu.Lock() // stops the map right after it has notified first
			removing.Go(func() { remove(a) })
			<-first.changed
			if _, _, ok := a.load("k"); ok {
				t.Error("the entry is still there when a watcher learns of its removal")
			}
			second.mu.Unlock()
			removing.Wait()
		})
	}
}
