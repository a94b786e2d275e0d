package tests

import (
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/geartest"
	"github.com/distgear/distgear/geartest/crash"
	"github.com/distgear/distgear/geartest/replay"
)

// handling returns the value of geartest.Nodes.Handlers for nodes that all offer the same.
func handling(handlers ...distgear.Handler) geartest.Handlers {
	return func(n *distgear.Node) []distgear.Handler { return handlers }
}

func TestQuote(t *testing.T) {
	n := geartest.Alone(t, geartest.Nodes{Handlers: handling(getQuote), EncodeAll: true}).Here()

	got, err := getQuote.Call(t.Context(), n, distgear.Any(), "lamp")
	if !errors.Is(err, distgear.ErrInvalid) { // refused, as between two nodes: the field is not exported
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestReminder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := geartest.Alone(t, geartest.Nodes{Handlers: handling(remind)}).Here()
		began := time.Now()
		run, err := remind.Raise(t.Context(), n, "lamp")
		if err != nil {
			t.Fatal(err)
		}

		_, err = run.Wait(t.Context())
		if took := time.Since(began).Round(time.Second); err != nil || took != 30*24*time.Hour {
			t.Errorf("reminded after %v: %v", took, err)
		}
	})
}

func TestOrder(t *testing.T) {
	crash.Everywhere(t, func(t *testing.T) crash.Case[string, string] {
		s := newShop()
		return crash.Case[string, string]{
			Event: s.order, Input: "lamp", Steps: []distgear.Handler{s.pay, s.ship},
			Check: func(end crash.End[string]) {
				if paid, shipped := s.paid.Load(), s.shipped.Load(); paid != shipped || (end.Err == nil) != paid {
					t.Errorf("paid %v, shipped %v: %v", paid, shipped, end.Err)
				}
			},
		}
	})
}

func TestNewVersion(t *testing.T) {
	s, file := newShop(), filepath.Join(t.TempDir(), "order-7.json")
	n := geartest.Alone(t, geartest.Nodes{Handlers: handling(s.order, s.pay, s.ship)}).Here()
	run, err := s.order.Raise(t.Context(), n, "lamp", distgear.ID("order-7"))
	if err == nil {
		_, err = run.Wait(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}

	// Once, with a node of the cluster that has the run.
	journal, err := replay.Record(t.Context(), n, "order-7")
	if err == nil {
		err = journal.Write(file)
	}
	if err != nil {
		t.Fatal(err)
	}

	// In a test of every later version.
	journal, err = replay.Read(file)
	if err == nil {
		err = journal.Check(t.Context(), newShop().order)
	}
	if err != nil {
		t.Fatal(err)
	}
}
