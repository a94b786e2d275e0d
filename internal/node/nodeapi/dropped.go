package nodeapi

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
)

// ErrDropped is distgear.ErrDropped.
var ErrDropped = errors.New("distgear: the node has dropped work that it had accepted")

// Drops counts the work that a node drops because it leaves. The zero value is empty. It is safe for concurrent use.
type Drops struct {
	mu     sync.Mutex
	counts map[string]int
}

type dropsKey struct{}

// Drops returns the node's record of dropped work.
func (n *Node) Drops() *Drops { return n.Value(dropsKey{}, func() any { return new(Drops) }).(*Drops) }

// Add records count pieces of work. what names them in the plural.
func (d *Drops) Add(count int, what string) {
	if count == 0 {
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.counts == nil {
		d.counts = map[string]int{}
	}
	d.counts[what] += count
}

// Err returns an ErrDropped that lists the work, or nil if there is none.
func (d *Drops) Err() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.counts) == 0 {
		return nil
	}

	var list []string
	for _, what := range slices.Sorted(maps.Keys(d.counts)) {
		list = append(list, fmt.Sprintf("%s: %d", what, d.counts[what]))
	}
	return fmt.Errorf("%w: %s", ErrDropped, strings.Join(list, "; "))
}

// IgnoreDropped returns an error of Leave without its ErrDropped. A test may end while work waits.
func IgnoreDropped(err error) error {
	joined, ok := err.(interface{ Unwrap() []error }) // Leave joins its errors at the top
	if !ok {
		return err
	}

	isDropped := func(err error) bool { return errors.Is(err, ErrDropped) }
	return errors.Join(slices.DeleteFunc(slices.Clone(joined.Unwrap()), isDropped)...)
}
