// Package spacetest has an engine in memory, for tests of what uses package space.
package spacetest

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/machine/space"
)

// Engine implements space.Engine. The zero value is ready for space.NewPool.
type Engine struct {
	Entries map[string]string
	Full    bool // Write fails
}

// Get implements space.Engine.
func (e *Engine) Get(key string) (value string, ok bool) {
	value, ok = e.Entries[key]
	return value, ok
}

// From implements space.Engine.
func (e *Engine) From(from string) iter.Seq2[string, string] {
	return func(yield func(key, value string) bool) {
		for _, key := range slices.Sorted(maps.Keys(e.Entries)) {
			if key >= from && !yield(key, e.Entries[key]) {
				return
			}
		}
	}
}

// Write implements space.Engine.
func (e *Engine) Write(changes []space.Change) error {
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

// DeletePrefix implements space.Engine.
func (e *Engine) DeletePrefix(prefix string) (done bool) {
	maps.DeleteFunc(e.Entries, func(key, _ string) bool { return strings.HasPrefix(key, prefix) })
	return true
}

// Reset implements space.Engine.
func (e *Engine) Reset() { e.Entries = map[string]string{} }
