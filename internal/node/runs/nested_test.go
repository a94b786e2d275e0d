package runs

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/record"
)

func TestNested_RefusedAtTheBound(t *testing.T) {
	g := &Registry{nested: map[string]*Run{}}
	for i := range maxNested {
		if err := g.admitNested(); err != nil {
			t.Fatal(i, err)
		}
		g.nested[strconv.Itoa(i)] = nil
	}
	if err := g.admitNested(); !errors.Is(err, fault.ErrOverloaded) || len(g.nested) != maxNested {
		t.Errorf("with %d nested runs: %v", len(g.nested), err)
	}
}

func TestNested_KeptWhileAParentMayNeedThem(t *testing.T) {
	now, old := &Run{started: time.Now().UnixNano()}, &Run{started: time.Now().Add(-2 * orphanRetention).UnixNano()}
	g := &Registry{nested: map[string]*Run{"ended/a": now, "running/a": old, "silent/a": old, "foreign/a": now, "lost/a": old}}

	g.auditNested(t.Context(), func(_ context.Context, id record.RunID) (record.Run, error) {
		switch id {
		case "ended":
			return record.Run{State: record.OK}, nil
		case "running":
			return record.Run{State: record.Running}, nil
		case "silent":
			return record.Run{}, fault.ErrUnknown
		}
		return record.Run{}, fault.ErrNoRun
	})

	if kept := slices.Sorted(maps.Keys(g.nested)); !slices.Equal(kept, []string{"foreign/a", "running/a", "silent/a"}) {
		t.Errorf("kept: %v", kept)
	}
}
