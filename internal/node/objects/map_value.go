package objects

import (
	"sync/atomic"
	"unsafe"

	"github.com/distgear/distgear/internal/base/codec"
)

// A cell holds a decoded value of a map for code that does not know its type. Every *cell points to the start
// of a cellOf[V], where V is the type of that map's values. A cell does not change once the map has it.
//
// An any would take a second allocation for the revision, and could not be replaced atomically.
type cell struct {
	rev uint64 // of the entry, in a process that is alone
}

type cellOf[V any] struct {
	cell  cell
	value V
}

func newCell[V any](v V) *cell { return &(&cellOf[V]{value: v}).cell }

// valueIn returns the address of the value in a cell that newCell[V] has returned.
func valueIn[V any](c *cell) *V { return &(*cellOf[V])(unsafe.Pointer(c)).value }

// revision returns 0 for a nil cell, which stands for no entry.
func (c *cell) revision() uint64 {
	if c == nil {
		return 0
	}
	return c.rev
}

// A foundValue is the value in an answer. The first of its fields that is not nil counts; with none, it is the
// zero value.
type foundValue struct {
	cell    *cell
	near    *nearValue
	encoded []byte
}

// anyValues is a valueCodec of any type.
type anyValues interface {
	encodeFault() error
	unwrap(c *cell) any
	encodeCell(c *cell) ([]byte, error)
	decodeCell(payload []byte) (*cell, error)

	// checkCell returns the error of AsSent for the value.
	checkCell(c *cell, keySize int) error
}

// A valueCodec converts the values of a map.
type valueCodec[V any] struct {
	codec         codec.Of[V]
	m             *MapCore
	sharesDecoded bool // a decoded value can be returned to several callers, because none can modify it through a copy

	readUnknown *atomic.Bool // the node has read a V with fields that the type lacks; see map_keep.go
}

// open returns a value for the caller of an operation.
func (c *valueCodec[V]) open(found foundValue) (V, error) {
	switch {
	case found.cell != nil:
		return AsReceived(c.m.Base, c.codec, *valueIn[V](found.cell))
	case found.near != nil:
		return c.decodeNear(found.near)
	}
	return c.decode(found.encoded)
}

func (c *valueCodec[V]) decode(payload []byte) (V, error) {
	v, change := c.codec.Read(payload)
	if change == nil {
		return v, nil
	}
	if err := change.RefusalIfKept(); err != nil {
		var zero V
		return zero, c.m.decodeError("a value", err)
	}

	c.readUnknown.Store(true)
	return v, nil
}

// decodeNear returns a value of the near cache. It is decoded by the callers that need it, and not when it
// arrives.
func (c *valueCodec[V]) decodeNear(near *nearValue) (V, error) {
	if decoded := near.decoded.Load(); decoded != nil {
		return *valueIn[V](decoded), nil
	}

	v, err := c.decode(near.encoded)
	if err == nil && c.sharesDecoded {
		near.decoded.Store(newCell(v))
	}
	return v, err
}

func (c *valueCodec[V]) encodeFault() error    { return c.codec.EncodeFault() }
func (c *valueCodec[V]) unwrap(from *cell) any { return *valueIn[V](from) }

func (c *valueCodec[V]) encodeCell(from *cell) ([]byte, error) {
	return c.codec.Append(nil, *valueIn[V](from))
}

func (c *valueCodec[V]) decodeCell(payload []byte) (*cell, error) {
	v, err := c.codec.New(payload)
	return newCell(v), err
}

func (c *valueCodec[V]) checkCell(from *cell, keySize int) error {
	_, err := AsSent(c.m.Base, c.codec, *valueIn[V](from), keySize)
	return err
}
