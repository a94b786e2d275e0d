package geartest

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest/testdata/sloppy"
)

func TestAlone_FailsTheTestOfASloppyHandler(t *testing.T) {
	said := func(t *testing.T, h distgear.Handler) string {
		return failing(t, func(t testing.TB) {
			if err := Alone(t, Nodes{}).Here().Handle(h); err != nil {
				t.Fatal(err)
			}
		})
	}

	synctest.Test(t, func(t *testing.T) {
		for _, h := range []distgear.Handler{sloppy.Order, new(sloppy.Shop).Event()} {
			text := said(t, h)
			for _, want := range []string{"sloppy.go:16:", "[clock]", "[effect]", "[race]", "//distgear:accept clock REASON"} {
				if !strings.Contains(text, want) {
					t.Errorf("the failure for %s lacks %q: %s", h.Kind(), want, text)
				}
			}
		}

		own := &distgear.Event[int, time.Time]{Name: "own", Durable: true, On: func(context.Context, *distgear.Run, int) (time.Time, error) { return time.Now(), nil }}
		if text := said(t, own); text != "" {
			t.Errorf("a handler of the test itself is checked: %s", text)
		}
	})
}
