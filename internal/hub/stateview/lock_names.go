package stateview

// This file names single locks.

import (
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/machine/program/coordinator"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// NameLocks calls found with the name and type that Locks has for each of some locks, if its object exists. A name is that
// of a root, a field or a type, and so reveals no key and no value.
func NameLocks(in *coordinator.Inspection, keys []protocol.Key, found func(key protocol.Key, name, typ string)) *status.StateError {
	return read(in, func(r *reader) {
		owners := r.findOwners()
		for _, key := range keys {
			if o, exists := r.heap.Find(key.Object); exists {
				lock := r.nameToken(coordinator.Moves{Key: key, Shape: o.Shape}, owners[key.Object])
				found(key, lock.Name, lock.Type)
			}
		}
	})
}
