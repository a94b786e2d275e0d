package ledger

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/net/fault"
)

func TestUserError(t *testing.T) {
	mismatch, gone, lost, large := errors.New("mismatch"), errors.New("gone"), errors.New("lost"), errors.New("large")
	own := Wording{
		Mismatch: func(*KindError) error { return mismatch },
		Gone:     func() error { return gone },
		Lost:     func() error { return lost },
		TooLarge: func() error { return large },
	}

	for _, c := range []struct {
		err, want, wantOwn error
		text               string
	}{
		{&KindError{Name: "n"}, fault.ErrInvalid, mismatch, `x: "n" is`},
		{ErrGone, fault.ErrUnknown, gone, "x: it was destroyed"},
		{ErrLost, fault.ErrUnknown, lost, "x: the session with the hub was lost"},
		{errors.Join(context.Canceled, ErrLost), fault.ErrUnknown, lost, "x: the session"},
		{ErrTooLarge, fault.ErrInvalid, large, "x: more than"},
		{ErrNoAnswer, fault.ErrUnknown, fault.ErrUnknown, "x: client: the hub does not answer"},
		{ErrClosed, fault.ErrLeft, fault.ErrLeft, ""},
		{ErrOverloaded, fault.ErrOverloaded, fault.ErrOverloaded, "x: distgear: too many"},
		{errDiskFull, fault.ErrOverloaded, fault.ErrOverloaded, "x: the hub's disk is full"},
		{context.Canceled, context.Canceled, context.Canceled, ""},
	} {
		if got := UserError(c.err, Wording{Subject: "x"}); !errors.Is(got, c.want) || !strings.Contains(got.Error(), c.text) {
			t.Errorf("%v: got %v, want %v with %q", c.err, got, c.want, c.text)
		}
		if got := UserError(c.err, own); !errors.Is(got, c.wantOwn) {
			t.Errorf("%v with own wording: got %v, want %v", c.err, got, c.wantOwn)
		}
	}

	if err := UserError(nil, own); err != nil {
		t.Error(err)
	}
}
