package heap

// This file serves the chunks of lazy arrays: see protocol/chunks.go.
//
// A chunk may be newer than its holder's place in the link, and may have a part of the commit under way.
// A program without races cannot tell: it reads only bytes that no goroutine has written since its last
// synchronisation. No change is lost or made twice, because the holders of a record are chosen at the
// moment when it is applied.

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/woven/protocol"
)

const partsPerChunk = protocol.ChunkSize / rawPartSize

func (p *process) getsLazily(s *shape) bool {
	return s.class == protocol.Array && p.lazyFrom != 0 && (s.size >= p.lazyFrom || s.isResult && p.number != protocol.Home)
}

// hasChunk reports whether a holder of an object gets the changes of a chunk.
func (o *object) hasChunk(process uint32, chunk uint64) bool {
	s := o.shareOf(process)
	return s == nil || chunk/8 < uint64(len(s.chunks)) && s.chunks[chunk/8]>>(chunk%8)&1 != 0
}

// Fetch appends the answer to a request. It may be called between any two slices.
func (h *Machine) Fetch(from uint32, request, answer []byte) []byte {
	order := binary.LittleEndian
	if len(request) != protocol.FetchSize || request[12] > protocol.MostChunks || h.live(from) == nil {
		return order.AppendUint32(answer, protocol.NoChunk)
	}
	defer h.cache.trim()

	id, first := order.Uint64(request), uint64(order.Uint32(request[8:]))
	count, generation := uint64(request[12]), order.Uint32(request[12:])>>8
	o := h.find(id)
	isHeld := o != nil && o.class == protocol.Array && o.shareOf(from) != nil && o.shareOf(from).generation == generation

	for chunk := first; chunk < first+count; chunk++ {
		answer = order.AppendUint32(answer, 0)
		if isHeld && chunk*protocol.ChunkSize < o.size {
			start := len(answer)
			answer = h.appendChunk(answer, id, chunk)
			order.PutUint32(answer[start-4:], uint32(len(answer)-start))

			h.touch(id)
			o.shareOf(from).addChunk(chunk)
		}
	}
	return answer
}

func (s *share) addChunk(chunk uint64) {
	if missing := int(chunk/8) + 1 - len(s.chunks); missing > 0 {
		s.chunks = append(s.chunks, make([]byte, missing)...)
	}
	s.chunks[chunk/8] |= 1 << (chunk % 8)
}

// appendChunk appends a chunk up to its last part that was ever written.
func (h *Machine) appendChunk(b []byte, id, chunk uint64) []byte {
	start := len(b)
	for i := range partsPerChunk {
		padded := append(b, make([]byte, start+i*rawPartSize-len(b))...) //nolint:gocritic // b stays if the part is empty
		if filled := h.cache.appendPage(padded, pageKey{id, chunk*partsPerChunk + uint64(i)}); len(filled) > len(padded) {
			b = filled
		}
	}
	return b
}
