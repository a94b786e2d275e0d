// Package storedform reads and writes the stored form of package catalogue as a copy would, but without any build of the
// server. Packages stateview and statedump decode and encode all memory and derive all keys through it, so they
// agree on what a state holds. Each of them has its own JSON, and decides when to read the heap.
//
//	var m storedform.Memory
//	m.Reset(t, t.Count)
//	err := m.Decode(entry.Element)
//	total := m.Number(t.Start().Member(field)).Int()
//
// # Failures
//
// The hub never compares a heap with its catalogue, so a faulty copy can store values that contradict their types. A
// function of this package may then panic with a *Fault or a runtime.Error. Its caller must recover from both.
//
// # Files
//
//   - types.go: the types of the catalogue, their layouts, and the spots of values within those
//   - objects.go: the shapes of objects, and the buffers of channels
//   - changes.go, memory.go, encode.go: single changes; the numbers and leaves that lists of them make; memory as changes
//   - keys.go: the identities of keys
//   - times.go: the fields of a time.Time
//   - scalars.go: numbers and texts as both JSON forms spell them
package storedform

import "fmt"

// WordSize is the size in bytes of a stored pointer.
const WordSize = 8

// A Fault says why a state, or a file with one, cannot be read.
type Fault struct{ Text string }

func (f *Fault) Error() string { return f.Text }

// Faultf returns a Fault with a formatted text.
func Faultf(format string, args ...any) *Fault { return &Fault{fmt.Sprintf(format, args...)} }
