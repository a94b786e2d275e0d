package host

import (
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/distgear/distgear/internal/hub/store"
	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
)

func put(key, value string) []byte {
	return protocoltest.Request([]byte{protocol.StoreWrite, protocol.StorePut}, key, value)
}

func TestStore_BehavesLikeAMap(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("DISTGEAR_PAGE_DIR", dir)
	h, home, _ := startPair(t, socket)

	model, random := map[string]string{}, rand.New(rand.NewPCG(1, 2))
	for range 10 {
		home.ExpectStore(model)
		home.Send(protocol.Message{Kind: protocol.Report, Body: new(protocol.Usage).Append(nil)})
		home.ChangeStore(model, random, 30)
		home.Sync()
	}
	if files, _ := os.ReadDir(dir); len(files) > 0 && runtime.GOOS != "windows" {
		t.Errorf("a killed launcher would leave %v", files)
	}

	for key := range model {
		home.Ask(protocoltest.Request([]byte{protocol.StoreWrite, protocol.StoreDelete}, key), protocol.StoreDone)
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

	write, gets := []byte{protocol.StoreWrite}, []byte{}
	for i := range uint64(keys) {
		key := "k" + strconv.FormatUint(i, 10)
		write = append(write, put(key, value(i))[1:]...)
		gets = (&protocol.Message{Kind: protocol.Store, Count: i, Body: protocoltest.Request([]byte{protocol.StoreGet}, key)}).Append(gets)
		gets = (&protocol.Message{Kind: protocol.Commit}).Append(gets)
	}
	home.Ask(write, protocol.StoreDone)

	var sender sync.WaitGroup
	defer sender.Wait()
	sender.Go(func() { _, _ = home.Conn.Write(gets) })
	for range keys {
		answer := home.Expect(protocol.Store)
		if r := (protocol.Reader{Rest: answer.Body[2:]}); r.Text() != value(answer.Count) {
			t.Fatalf("request %d has the answer %.20q", answer.Count, answer.Body)
		}
	}

	home.Ask(protocoltest.Request([]byte{protocol.StoreWrite, protocol.StoreDrop}, "k"), protocol.StoreDone)
	home.ExpectStore(nil)
}

func TestStore_FullDiskRefusesAndLosesNothing(t *testing.T) {
	t.Setenv("DISTGEAR_PAGE_DIR", t.TempDir())
	h, home, _ := startPair(t, socket)
	h.SetQuota(1 << 20)
	value := strings.Repeat("v", 600<<10)

	home.Ask(put("a", value), protocol.StoreDone)
	home.Ask(put("b", value), protocol.StoreFull)
	home.ExpectStore(map[string]string{"a": value})

	exchange := protocoltest.Request(append(put("b", value), protocol.StoreDelete), "a")
	home.Ask(exchange, protocol.StoreFull)
	home.Ask(exchange, protocol.StoreDone)
	home.ExpectStore(map[string]string{"b": value})
}

func TestStore_RefusesMalformedRequests(t *testing.T) {
	_, home, _ := startPair(t, socket)
	for _, request := range [][]byte{nil, {9}, {protocol.StoreGet, 5}, {protocol.StoreScan}, {protocol.StoreWrite, 9, 0}, {protocol.StoreWrite, protocol.StorePut, 0}} {
		home.Ask(request, protocol.StoreFailed)
	}
}
