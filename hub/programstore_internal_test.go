package hub

import (
	"bytes"
	"testing"

	"github.com/distgear/distgear/internal/program/pages"
	"github.com/distgear/distgear/internal/program/store"
	"github.com/distgear/distgear/internal/program/wire"
	"github.com/distgear/distgear/internal/program/wiretest"
)

func TestProgramStore_LateCopyOfAWriteHasNoEffect(t *testing.T) {
	s := runStore{file: store.NewFile(t.TempDir())}
	defer s.file.Close()
	put := func(number uint64, value string) {
		s.answer(pages.Envelope{Writes: number, Body: wiretest.Request([]byte{wire.StoreWrite, wire.StorePut}, "k", value)})
	}

	put(1, "old")
	put(2, "new")
	put(1, "old")
	if got := s.answer(pages.Envelope{Body: wiretest.Request([]byte{wire.StoreGet}, "k")}); !bytes.HasSuffix(got, []byte("new")) {
		t.Errorf("the answer is %q", got)
	}
}
