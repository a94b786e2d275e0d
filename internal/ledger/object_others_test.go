package ledger

import (
	"errors"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
)

// The handle of a closed object may belong to another one, so a transfer must not be sent with it.
func TestObject_OthersThatAreGone(t *testing.T) {
	c := NewAlone()
	defer c.Close()
	from, to := c.Object(proto.KindQueue, "from", 0, nil), c.Object(proto.KindQueue, "to", 0, nil)
	transfer := proto.Op{Verb: proto.VerbQueueTransfer, A: to.Handle(), Local: to}

	to.Close()
	if _, err := from.Do(t.Context(), transfer, false); !errors.Is(err, ErrGone) || from.Gone() {
		t.Errorf("%v, and the source is gone: %t", err, from.Gone())
	}
}
