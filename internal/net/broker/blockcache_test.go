package broker

import (
	"fmt"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/distgear/distgear/internal/test/testkit"
)

// This test also fails if a new version of NATS has other private fields.
func TestServer_ReleasesOldBlocks(t *testing.T) {
	s, c := startStore(t, ServerConfig{Tier: File, Dir: t.TempDir()})
	l := openLog(t, c, LogConfig{})
	store := privateOf(reflect.ValueOf(streamStores(s.nats.GlobalAccount())["log"]))

	// Each record gets a block, which NATS would keep for longer than the test takes.
	mu, cfg := fieldOf[sync.RWMutex](store, "mu"), fieldOf[server.FileStoreConfig](store, "fcfg")
	mu.Lock()
	cfg.BlockSize, cfg.CacheExpire = 1000, time.Hour
	mu.Unlock()

	const records = 8
	record := strings.Repeat("x", 900)
	readAll := func(last uint64) {
		for seq := last; seq > 0; seq-- {
			m, err := store.value.Addr().Interface().(server.StreamStore).LoadMsg(seq, nil)
			if err != nil || string(privateOf(reflect.ValueOf(m)).field("msg").Bytes()) != record {
				t.Fatalf("record %d is wrong: %v", seq, err)
			}
		}
	}
	for last := range uint64(records) {
		if err := appendAll(t, l, last, record); err != nil {
			t.Fatal(err)
		}
		readAll(last + 1)
	}

	held := func(i int) (held bool) {
		var block private
		store.read(func() { block = privateOf(store.field("blks").Index(i)) })
		block.read(func() { held = !block.field("ecache").FieldByName("strong").IsNil() })
		return held
	}
	for i := range records - recentBlocks {
		testkit.Eventually(t, fmt.Sprint("block ", i, " leaves the memory"), func() bool { return !held(i) })
	}

	if !held(records - recentBlocks) {
		t.Error("a recent block has left the memory")
	}
	readAll(records)
}
