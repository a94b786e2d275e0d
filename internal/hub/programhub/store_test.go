package programhub

import (
	"bytes"
	"testing"

	"github.com/distgear/distgear/internal/hub/store"
	"github.com/distgear/distgear/internal/machine/program/pages"
	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
)

func TestProgramStore_LateCopyOfAWriteHasNoEffect(t *testing.T) {
	s := runStore{file: store.NewFile(t.TempDir())}
	defer s.file.Close()
	put := func(number uint64, value string) {
		s.answer(pages.Envelope{Writes: number, Body: protocoltest.Request([]byte{protocol.StoreWrite, protocol.StorePut}, "k", value)})
	}

	put(1, "old")
	put(2, "new")
	put(1, "old")
	if got := s.answer(pages.Envelope{Body: protocoltest.Request([]byte{protocol.StoreGet}, "k")}); !bytes.HasSuffix(got, []byte("new")) {
		t.Errorf("the answer is %q", got)
	}
}
