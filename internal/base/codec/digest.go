package codec

import (
	"encoding/json"
	"hash/fnv"
	"reflect"
)

// Digest returns a number that is equal for payloads for which Same reports true. It is zero if the payload does not
// decode, or its value has no JSON.
func (Comparer[T]) Digest(payload []byte) uint64 {
	var value any
	var err error
	switch reflect.TypeFor[T]() {
	case reflect.TypeFor[json.RawMessage](), reflect.TypeFor[any]():
		value, err = readJSON(payload)
	default:
		value = new(T)
		err = DecodeAny(payload, value)
	}

	digest := fnv.New64a()
	if err != nil || json.NewEncoder(digest).Encode(value) != nil {
		return 0
	}
	return digest.Sum64()
}
