package maps

import (
	"internal/abi"
	"unsafe"
)

// DGFlags is what a woven program keeps in each map. See runtime/distgear_map.go.
type DGFlags struct {
	Shared   bool
	Tagged   bool // the runtime has recorded the map's type
	Changing uint8
	use      uint8 // see distgear_paged.go
}

// The flags must fit into the padding of a Map.
var _ [48]byte = [unsafe.Sizeof(Map{})]byte{}

// DGStoredKey returns the map's own copy of a key, or nil if the key is absent.
func (m *Map) DGStoredKey(t *abi.MapType, key unsafe.Pointer) unsafe.Pointer {
	stored, _, _ := m.getWithKey(t, key)
	return stored
}

// DGStoredEntry is DGStoredKey, and also returns the place of the element.
func (m *Map) DGStoredEntry(t *abi.MapType, key unsafe.Pointer) (stored, element unsafe.Pointer) {
	stored, element, _ = m.getWithKey(t, key)
	return stored, element
}
