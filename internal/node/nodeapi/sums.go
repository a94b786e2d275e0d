package nodeapi

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json/jsontext"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/seal"
)

// PlainSums returns the checksums by which a repeated value is recognized. payload is the encoding of v.
//
// The first is equal for all versions of v's type that have the same fields set. The last is PayloadSum. So a Go value
// matches the one that a script sends, with all its zero fields or with none.
func PlainSums[T any](payload []byte, v T) (sums taskqueue.Sums) {
	if sparse := codec.Sparse(payload, v); !bytes.Equal(sparse, payload) {
		sums = sums.Add(PayloadSum(sparse))
	}
	return sums.Add(PayloadSum(payload))
}

// PayloadSum returns a checksum that is equal for all spellings of a payload's JSON.
func PayloadSum(payload []byte) uint64 {
	if len(payload) == 0 {
		return checksum([]byte("null"))
	}
	if payload[0] != codec.TagJSON {
		return checksum(payload)
	}

	text := jsontext.Value(bytes.TrimSpace(payload[1:]))
	if text.Kind() == '"' { // a Go string is a raw payload
		if raw, err := jsontext.AppendUnquote([]byte{codec.TagRaw}, text); err == nil {
			return checksum(raw)
		}
	}
	return checksum(codec.Canonical(text))
}

func checksum(b []byte) uint64 {
	sum := sha256.Sum256(b)
	return binary.LittleEndian.Uint64(sum[:])
}

// HideSums returns the checksums of the value that is sent under an ID as the hub may see them. With plain ones the hub
// could test guesses of an encrypted value.
func (n *Node) HideSums(id string, plain taskqueue.Sums) (sums taskqueue.Sums) {
	if n.Keys == nil {
		return plain
	}

	// An earlier value may have been sent under any key of a rotation. A nil key leaves a checksum as it is.
	for _, key := range append([]*seal.Key{n.SealingKey()}, n.Keys.Keys()...) {
		for sum := range plain.All {
			sums = sums.Add(key.HideSum(sum, id))
		}
	}
	return sums
}
