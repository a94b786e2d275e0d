package broker

import (
	"context"
	"reflect"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// nats-server stores a stream in blocks of 8 MiB, and keeps each in memory for ten seconds after its
// last use. A server that writes a snapshot or copies a log therefore holds gigabytes. No option sets
// that time, so an embedded server shortens it in the private fields of the blocks, under their locks.
// NATS itself still decides whether a block may leave the memory.
//
// The fields are found by name and type. With a version of NATS that has others, nothing is changed,
// and TestServer_ReleasesOldBlocks fails.
const (
	// recentBlocks keep the long time. With the short one, each append after a pause would read its
	// block from the disk again.
	recentBlocks = 2

	oldBlockExpiry = 20 * time.Millisecond // after the last read; NATS adds up to 200 ms
	trimEvery      = 50 * time.Millisecond
)

// startTrimming makes the old blocks of all streams leave the memory soon, until stop is called.
func startTrimming(account *server.Account) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		tick := time.NewTicker(trimEvery)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}

			for _, store := range streamStores(account) {
				for _, block := range untrimmedBlocks(privateOf(reflect.ValueOf(store))) {
					shortenExpiry(block)
				}
			}
		}
	})
	return func() { cancel(); wg.Wait() }
}

// streamStores returns the stores of an account's streams, by the names of the streams.
func streamStores(account *server.Account) map[string]server.StreamStore {
	var jetStream private
	owner := privateOf(reflect.ValueOf(account))
	owner.read(func() { jetStream = privateOf(owner.field("js")) })

	streams := map[string]reflect.Value{}
	jetStream.read(func() {
		if byName := jetStream.field("streams"); byName.Kind() == reflect.Map {
			for name, stream := range byName.Seq2() {
				streams[name.String()] = stream
			}
		}
	})

	stores := map[string]server.StreamStore{}
	for name, stream := range streams {
		if s, ok := reflect.TypeAssert[interface{ Store() server.StreamStore }](stream); ok {
			stores[name] = s.Store()
		}
	}
	return stores
}

// untrimmedBlocks returns the old blocks of a store that still have the long expiry time.
func untrimmedBlocks(store private) (blocks []private) {
	all := store.field("blks")
	if all.Kind() != reflect.Slice {
		return nil
	}

	store.read(func() {
		for i := all.Len() - 1 - recentBlocks; i >= 0; i-- {
			block := privateOf(all.Index(i))
			expiry := fieldOf[time.Duration](block, "cexp") // only this goroutine changes it
			if expiry == nil || *expiry == oldBlockExpiry {
				return
			}
			blocks = append(blocks, block)
		}
	})
	return blocks
}

// shortenExpiry sets the expiry time of a block, and has NATS check at once whether it has passed.
func shortenExpiry(block private) {
	mu, timer := fieldOf[sync.RWMutex](block, "mu"), fieldOf[*time.Timer](block, "ctmr")
	expiry, lastWrite := fieldOf[time.Duration](block, "cexp"), fieldOf[int64](block, "lwts")
	if mu == nil || timer == nil || expiry == nil || lastWrite == nil {
		return
	}

	mu.Lock()
	defer mu.Unlock()
	*expiry = oldBlockExpiry
	*lastWrite = 0 // as NATS does for a full block that nobody has read
	if *timer != nil {
		(*timer).Reset(0)
	}
}
