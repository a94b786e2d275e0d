package heaptest

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/woven/protocol"
	"github.com/distgear/distgear/internal/woven/protocol/protocoltest"
)

// An Array is an object with random numbers, for tests of hubs.
type Array struct {
	ID      uint64
	Numbers []byte
}

// NewArray returns the array with a number among home's objects. Equal arguments give equal arrays.
func NewArray(number byte, size int) Array {
	a := Array{ID: protocol.ID(protocol.Home, uint64(number)), Numbers: make([]byte, size)}
	_, _ = rand.NewChaCha8([32]byte{number}).Read(a.Numbers)
	return a
}

// Frames returns the stream with which home makes the array, in one commit of many pieces.
func (a Array) Frames() []byte {
	const pieceSize = 64 << 10

	stream := Records{}.Declare(a.ID, protocol.Array, uint64(len(a.Numbers))).Commit().Append(nil)
	offset := uint64(0)
	for numbers := range slices.Chunk(a.Numbers, pieceSize) {
		stream = Records{}.Change(a.ID, Numbers(offset, numbers)).Piece().Append(stream)
		offset += pieceSize
	}
	return Records{}.Commit().Append(stream)
}

// Make sends Frames. A later Expect reports a broken link.
func (a Array) Make(home *protocoltest.Peer) { _, _ = home.Conn.Write(a.Frames()) }

// Give returns the message that sends a process a pointer to the array.
func (a Array) Give(to uint32) protocol.Message { return *Records{}.Name(to, a.ID).Commit() }

// Receive applies updates until the array is named, and returns the numbers that have arrived. It calls
// meanwhile, unless that is nil, after the first update.
func (a Array) Receive(t testing.TB, p *protocoltest.Peer, meanwhile func()) []byte {
	t.Helper()
	var copies Copies
	for open := true; open || !slices.Contains(copies.Named, a.ID); meanwhile = nil {
		update := p.Expect(protocol.Update)
		if err := copies.Apply(update.Body); err != nil {
			t.Fatal(err)
		}
		if open = update.Write; meanwhile != nil {
			meanwhile()
		}
	}
	return copies.Objects[a.ID].Numbers
}

// Expect is Receive, and ends the test unless the whole array arrives.
func (a Array) Expect(t testing.TB, p *protocoltest.Peer, meanwhile func()) {
	t.Helper()
	if !bytes.Equal(a.Receive(t, p, meanwhile), a.Numbers) {
		t.Fatalf("the array %#x has changed on its way", a.ID)
	}
}

// Request returns the request for some chunks of the array.
func (a Array) Request(first, count int) []byte {
	order := binary.LittleEndian
	return order.AppendUint32(order.AppendUint32(order.AppendUint64(nil, a.ID), uint32(first)), uint32(count))
}

// Fetch asks for whole chunks on a second socket, and ends the test if they are wrong. It reports
// false for protocol.NoChunk.
func (a Array) Fetch(t testing.TB, conn net.Conn, first, count int) bool {
	t.Helper()
	_, _ = conn.Write(a.Request(first, count)) // the read reports a broken link

	chunk := make([]byte, protocol.ChunkSize)
	for i := first; i < first+count; i++ {
		var length uint32
		err := binary.Read(conn, binary.LittleEndian, &length)
		if length == protocol.NoChunk {
			return false
		}
		if clear(chunk); err == nil {
			_, err = io.ReadFull(conn, chunk[:length])
		}
		if err != nil || !bytes.HasPrefix(a.Numbers[i*protocol.ChunkSize:], chunk) {
			t.Fatalf("chunk %d is wrong: %d bytes, error %v", i, length, err)
		}
	}
	return true
}
