package table_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/machine/table"
	"github.com/distgear/distgear/internal/machine/table/tabletest"
)

// thawingSink restores the parts that it receives.
type thawingSink struct{ *table.Map }

func (thawingSink) Begin() []byte     { return nil }
func (s thawingSink) End(part []byte) { s.Thaw(part) }

// A map and its snapshots equal a Go map, with an engine that is full at times and without one.
func TestSpace_RandomHistories(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { history(t, seed) })
	}
}

func history(t *testing.T, seed uint64) {
	r, engine, pool := rand.New(rand.NewPCG(seed, 1)), &tabletest.Engine{}, table.NewPool(nil)
	if seed%4 != 0 {
		pool = table.NewPool(engine)
	}
	m, model := pool.NewMap(), map[string]string{}
	var frozen *table.Frozen
	var copied thawingSink
	var then map[string]string

	for step := range 500 {
		key := fmt.Sprint(r.IntN(60))
		switch r.IntN(10) {
		case 0:
			engine.Full = r.IntN(3) == 0
			pool.Flush()
		case 1:
			m.Delete(key)
			delete(model, key)
		case 2:
			keys := slices.DeleteFunc(slices.Sorted(maps.Keys(model)), func(k string) bool { return !strings.HasPrefix(k, key[:1]) })
			if done := m.DeletePrefix(key[:1], 2); done != (len(keys) <= 2) {
				t.Fatalf("deleting 2 of %v: done is %t", keys, done)
			}
			for _, k := range keys[:min(2, len(keys))] {
				delete(model, k)
			}
		case 3, 4:
			if frozen == nil {
				copied, then = thawingSink{pool.NewMap()}, maps.Clone(model)
				frozen = m.Freeze(copied)
			} else if frozen.Next(r.IntN(30)) {
				compare(t, copied.Map, then, "")
				copied.Drop()
				frozen = nil
			}
		default:
			model[key] = fmt.Sprint(step)[1:]
			m.Put(key, model[key])
		}
		if r.IntN(5) == 0 {
			compare(t, m, model, key)
		}
	}
}

func compare(t *testing.T, m *table.Map, model map[string]string, from string) {
	t.Helper()
	var got, want []string
	for key, value := range m.From(from) {
		got = append(got, key, value)
	}

	size := 0
	for _, key := range slices.Sorted(maps.Keys(model)) {
		if value, ok := m.Get(key); !ok || value != model[key] {
			t.Fatalf("%q is %q, %t; want %q", key, value, ok, model[key])
		}
		if size += len(key) + len(model[key]); key >= from {
			want = append(want, key, model[key])
		}
	}
	if !slices.Equal(got, want) || m.Len() != len(model) || m.Bytes() != int64(size) {
		t.Fatalf("%d entries, %d bytes: %q; want %d, %d: %q", m.Len(), m.Bytes(), got, len(model), size, want)
	}
}
