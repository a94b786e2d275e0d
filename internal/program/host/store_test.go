package host

import (
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear/internal/program/store"
	"github.com/distgear/distgear/internal/program/wire"
	"github.com/distgear/distgear/internal/program/wiretest"
)

func put(key, value string) []byte {
	return wiretest.Request([]byte{wire.StoreWrite, wire.StorePut}, key, value)
}

func TestStore_BehavesLikeAMap(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("DISTGEAR_PAGE_DIR", dir)
	h, home, _ := startPair(t, socket)

	model, random := map[string]string{}, rand.New(rand.NewPCG(1, 2))
	for range 10 {
		home.ExpectStore(model)
		home.Send(wire.Message{Kind: wire.Report, Body: new(wire.Usage).Append(nil)})
		home.ChangeStore(model, random, 30)
		home.Sync()
	}
	if files, _ := os.ReadDir(dir); len(files) > 0 && runtime.GOOS != "windows" {
		t.Errorf("a killed launcher would leave %v", files)
	}

	for key := range model {
		home.Ask(wiretest.Request([]byte{wire.StoreWrite, wire.StoreDelete}, key), wire.StoreDone)
	}
	if used := h.file.Used(); used > 32<<10 {
		t.Errorf("the empty store uses %d bytes", used)
	}
}

func TestStore_AnswersOverlappingRequests(t *testing.T) {
	t.Setenv("DISTGEAR_PAGE_DIR", t.TempDir())
	_, home, _ := startPair(t, socket)
	const keys = 3000
	value := func(i uint64) string {
		if i%1000 == 0 {
			return strings.Repeat("v", store.Large+int(i))
		}
		return strconv.FormatUint(i, 2)
	}

	write, gets := []byte{wire.StoreWrite}, []byte{}
	for i := range uint64(keys) {
		key := "k" + strconv.FormatUint(i, 10)
		write = append(write, put(key, value(i))[1:]...)
		gets = (&wire.Message{Kind: wire.Store, Count: i, Body: wiretest.Request([]byte{wire.StoreGet}, key)}).Append(gets)
		gets = (&wire.Message{Kind: wire.Commit}).Append(gets)
	}
	home.Ask(write, wire.StoreDone)

	var sender sync.WaitGroup
	defer sender.Wait()
	sender.Go(func() { _, _ = home.Conn.Write(gets) })
	for range keys {
		answer := home.Expect(wire.Store)
		if r := (wire.Reader{Rest: answer.Body[2:]}); r.Text() != value(answer.Count) {
			t.Fatalf("request %d has the answer %.20q", answer.Count, answer.Body)
		}
	}

	home.Ask(wiretest.Request([]byte{wire.StoreWrite, wire.StoreDrop}, "k"), wire.StoreDone)
	home.ExpectStore(nil)
}

func TestStore_FullDiskRefusesAndLosesNothing(t *testing.T) {
	t.Setenv("DISTGEAR_PAGE_DIR", t.TempDir())
	h, home, _ := startPair(t, socket)
	h.SetQuota(1 << 20)
	value := strings.Repeat("v", 600<<10)

	home.Ask(put("a", value), wire.StoreDone)
	home.Ask(put("b", value), wire.StoreFull)
	home.ExpectStore(map[string]string{"a": value})

	exchange := wiretest.Request(append(put("b", value), wire.StoreDelete), "a")
	home.Ask(exchange, wire.StoreFull)
	home.Ask(exchange, wire.StoreDone)
	home.ExpectStore(map[string]string{"b": value})
}

func TestStore_RefusesMalformedRequests(t *testing.T) {
	_, home, _ := startPair(t, socket)
	for _, request := range [][]byte{nil, {9}, {wire.StoreGet, 5}, {wire.StoreScan}, {wire.StoreWrite, 9, 0}, {wire.StoreWrite, wire.StorePut, 0}} {
		home.Ask(request, wire.StoreFailed)
	}
}
