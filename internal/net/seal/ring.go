package seal

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/net/fault"
)

// A Ring has the keys of a node. It is safe for concurrent use, but only one goroutine may call Reload.
type Ring struct {
	file string // empty: the keys were in the setting itself
	keys atomic.Pointer[keyList]
}

// keyList is the state of a Ring. It does not change.
type keyList struct {
	listed []*Key
	seals  bool // the list does not begin with "none"

	// known has the listed keys, and those that have left the file since the process began. Leases and messages
	// that were on their way then must still open.
	known []*Key
}

// Load returns the ring of a setting, which is a list of keys or the path of a file with one. It returns nil
// for the empty setting.
func Load(setting string) (*Ring, error) {
	if setting == "" {
		return nil, nil //nolint:nilnil // a nil ring has no keys
	}

	r := &Ring{}
	r.keys.Store(&keyList{})
	if _, err := os.Stat(strings.TrimSpace(setting)); err == nil {
		r.file = strings.TrimSpace(setting)
		_, err = r.Reload()
		return r, err
	}

	list, err := parseKeys(setting)
	if err != nil {
		return nil, fmt.Errorf("it names no file that exists, and is not a list of keys: %w", err)
	}
	r.replace(list)
	return r, nil
}

// HasFile reports whether the keys are read from a file.
func (r *Ring) HasFile() bool { return r != nil && r.file != "" }

// Reload reads the file again, and reports whether its keys have changed. After an error the keys stay.
func (r *Ring) Reload() (changed bool, err error) {
	list, err := readKeys(r.file)
	if err != nil {
		return false, fmt.Errorf("%s: %w", r.file, err)
	}
	return r.replace(list), nil
}

func (r *Ring) replace(list *keyList) (changed bool) {
	old := r.keys.Load()
	if list.seals == old.seals && slices.EqualFunc(list.listed, old.listed, func(a, b *Key) bool { return a.id == b.id }) {
		return false
	}

	list.known = slices.Clone(list.listed)
	for _, k := range old.known {
		if findKey(list.known, k.id) == nil {
			list.known = append(list.known, k)
		}
	}
	r.keys.Store(list)
	return true
}

func findKey(keys []*Key, id sealed.KeyID) *Key {
	if i := slices.IndexFunc(keys, func(k *Key) bool { return k.id == id }); i >= 0 {
		return keys[i]
	}
	return nil
}

// Keys returns the listed keys, in their order. The caller must not change the slice.
func (r *Ring) Keys() []*Key {
	if r == nil {
		return nil
	}
	return r.keys.Load().listed
}

// First returns the key that seals, or nil if the list is empty or begins with "none".
func (r *Ring) First() *Key {
	if r == nil {
		return nil
	}
	if list := r.keys.Load(); list.seals {
		return list.listed[0]
	}
	return nil
}

// Any is First, but passes over "none".
func (r *Ring) Any() *Key {
	if keys := r.Keys(); len(keys) > 0 {
		return keys[0]
	}
	return nil
}

// Find returns the key with an ID, or nil.
func (r *Ring) Find(id sealed.KeyID) *Key {
	if r == nil {
		return nil
	}
	return findKey(r.keys.Load().known, id)
}

// SharedWith returns the first key that a member with these sorted kinds has too, or nil.
func (r *Ring) SharedWith(kinds []string) *Key {
	for _, k := range r.Keys() {
		if _, has := slices.BinarySearch(kinds, k.label); has {
			return k
		}
	}
	return nil
}

// Labels returns the labels of a worker that has the keys.
func (r *Ring) Labels() (labels []string) {
	for _, k := range r.Keys() {
		labels = append(labels, k.label)
	}
	if labels != nil {
		labels = append(labels, sealed.None.Label())
	}
	return labels
}

// Kinds returns the kinds by which a member announces the keys.
func (r *Ring) Kinds() []string {
	if r.First() == nil {
		return r.Labels()
	}
	return append(r.Labels(), sealed.KindSeals)
}

// A MissingKeyError means that a value needs a key which the node does not have.
type MissingKeyError struct{ ID sealed.KeyID }

// Error implements error.
func (e *MissingKeyError) Error() string {
	return fmt.Sprintf("%v: this node lacks the key %s: add it to DISTGEAR_ENCRYPTION_KEYS", fault.ErrSealed, e.ID)
}

// Unwrap returns fault.ErrSealed.
func (e *MissingKeyError) Unwrap() error { return fault.ErrSealed }

// MissingKey returns the ID in a MissingKeyError, or "" if err has none.
func MissingKey(err error) sealed.KeyID {
	if missing, ok := errors.AsType[*MissingKeyError](err); ok {
		return missing.ID
	}
	return ""
}

// Open returns what was sealed, or the value itself if that is not sealed. Its error is a *MissingKeyError or
// ErrDamaged, and comes with the unchanged value.
func (r *Ring) Open(value []byte, at Place) ([]byte, error) {
	if !sealed.Is(value) {
		return value, nil
	}

	plain, _, err := r.AppendOpened(nil, value, at)
	if err != nil {
		return value, err
	}
	return plain, nil
}

// AppendOpened appends the content of a sealed value to b, and returns the key that has opened it.
func (r *Ring) AppendOpened(b, value []byte, at Place) ([]byte, *Key, error) {
	if r != nil {
		for _, k := range r.keys.Load().known {
			if string(value[:len(k.header)]) == string(k.header) {
				b, err := k.appendOpened(b, value, at)
				return b, k, err
			}
		}
	}
	return nil, nil, &MissingKeyError{sealed.KeyOf(value)}
}

// Peek is Open for a value that people look at. A value that does not open stays sealed, and is shown as such.
func (r *Ring) Peek(value []byte, at Place) []byte {
	value, _ = r.Open(value, at)
	return value
}
