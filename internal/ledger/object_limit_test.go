package ledger

import (
	"errors"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/net/fault"
)

func TestObject_TooManyNamesTheLimit(t *testing.T) {
	c := NewAlone()
	defer c.Close()
	c.objects = make([]*Object, proto.MaxHandles)

	_, err := c.Object(proto.KindCounter, "one more", 0, nil).Do(t.Context(), proto.Op{Verb: proto.VerbCounterAdd, A: 1}, false)
	if err = UserError(err, Wording{Subject: "add"}); !errors.Is(err, fault.ErrInvalid) || !strings.Contains(err.Error(), "4194304 shared objects") {
		t.Fatal(err)
	}
}
