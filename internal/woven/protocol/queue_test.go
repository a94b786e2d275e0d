package protocol

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

const testBlock = 64

// countedMemory counts its blocks, and spoils those that come back.
type countedMemory struct{ blocks int }

func (m *countedMemory) Take(size int) []byte {
	m.blocks++
	return make([]byte, 0, max(size, testBlock))
}

func (m *countedMemory) Give(block []byte) {
	m.blocks--
	copy(block[:cap(block)], bytes.Repeat([]byte{0xff}, cap(block)))
}

func TestQueue_GivesBackTheFramesOfAStream(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	var memory countedMemory
	q := Queue{Memory: &memory}

	var want [][]byte // whole in the queue
	var arriving, rest, taken, takenCopy []byte
	for range 50_000 {
		switch action := random.IntN(10); {
		case action < 6 && len(rest) > 0:
			n := copy(q.Room(), rest[:1+random.IntN(len(rest))])
			q.Fill(n)
			if rest = rest[n:]; len(rest) == 0 {
				want = append(want, arriving)
			}
		case action < 6:
			content := bytes.Repeat([]byte{byte(random.IntN(255))}, random.IntN(1+random.IntN(2*testBlock)))
			arriving = append(binary.LittleEndian.AppendUint32(nil, uint32(len(content))), content...)
			rest = arriving
		default:
			if !bytes.Equal(taken, takenCopy) {
				t.Fatalf("the frame %x has become %x before the next was taken", takenCopy, taken)
			}
			takenCopy = nil
			if len(want) > 0 {
				takenCopy, want = want[0], want[1:]
			}
			if taken = q.Next(); !bytes.Equal(taken, takenCopy) {
				t.Fatalf("took %x, want %x", taken, takenCopy)
			}
			if taken == nil && memory.blocks > 1 {
				t.Fatalf("a queue without a whole frame has %d blocks", memory.blocks)
			}
		}

		var got [][]byte
		q.Each(func(frame []byte) { got = append(got, frame) })
		unfinished := len(rest) > 0 && len(rest) < len(arriving)
		if !slices.EqualFunc(got, want, bytes.Equal) || q.Empty() != (len(want) == 0 && !unfinished) {
			t.Fatalf("the queue has %x and Empty is %v; want %x", got, q.Empty(), want)
		}
	}

	if q.Clear(); memory.blocks != 0 || !q.Empty() {
		t.Errorf("%d blocks are left after Clear", memory.blocks)
	}
}

func TestQueue_DropsAHugeBlockOnceItIsEmpty(t *testing.T) {
	var memory countedMemory
	q := Queue{Memory: &memory}
	for rest := append(binary.LittleEndian.AppendUint32(nil, largestKept), make([]byte, largestKept)...); len(rest) > 0; {
		n := copy(q.Room(), rest)
		q.Fill(n)
		rest = rest[n:]
	}
	if q.Next() == nil || q.Next() != nil || memory.blocks != 0 {
		t.Errorf("%d blocks are left", memory.blocks)
	}
}
