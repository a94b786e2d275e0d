// Package tabletest has an engine in memory, for tests of what uses package table.
package tabletest

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine/table"
)

// Engine implements table.Engine. The zero value is ready for table.NewPool.
type Engine struct {
	Entries map[string]string
	Full    bool // Write fails
}

// Get implements table.Engine.
func (e *Engine) Get(key string) (value string, ok bool) {
	value, ok = e.Entries[key]
	return value, ok
}

// From implements table.Engine.
func (e *Engine) From(from string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		for _, key := range slices.Sorted(maps.Keys(e.Entries)) {
			if key >= from && !yield(key, e.Entries[key]) {
				return
			}
		}
	}
}

// Write implements table.Engine.
func (e *Engine) Write(changes []table.Change) error {
	if e.Full {
		return errors.New("the disk is full")
	}
	for _, c := range changes {
		if e.Entries[c.Key] = c.Value; c.Deleted {
			delete(e.Entries, c.Key)
		}
	}
	return nil
}

// DeletePrefix implements table.Engine.
func (e *Engine) DeletePrefix(prefix string) (done bool) {
	maps.DeleteFunc(e.Entries, func(key, _ string) bool { return strings.HasPrefix(key, prefix) })
	return true
}

// Reset implements table.Engine.
func (e *Engine) Reset() { e.Entries = map[string]string{} }
