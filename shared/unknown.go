package shared

import "github.com/distgear/distgear/internal/base/codec"

// Unknown keeps the fields of a value that a struct does not have, because another version of
// the program wrote it. Embed it in the struct, and the value is accepted with such fields, and
// takes them wherever it is stored or sent. That includes the fields of structs within it, but not
// of those in its slices and maps. A map keeps the fields of an entry even without Unknown.
//
//	type Account struct {
//		Balance int
//		shared.Unknown
//	}
//
// It works for the values of maps, queues, topics, spaces and blackboards, and for the inputs and
// results of actions. The struct must be the whole value, not a part of one.
type Unknown struct {
	fields codec.UnknownFields //nolint:unused // package codec finds it by its type
}
