//go:build !amd64

package main

import "unsafe"

func fill(b []byte) {
	for i := range b {
		b[i] = 1
	}
}

func fillAndReturn(b []byte) [8]int {
	fill(b)
	return [8]int{}
}

func fillCapacity(b []byte)            { fill(b[:cap(b)]) }
func fillRow(first *[8]byte, size int) { fill(unsafe.Slice(&first[0], size)) }
func fillAt(address uintptr, size int) { fillRow((*[8]byte)(unsafe.Pointer(address)), size) }
func fillInterface(j any)              { fill(j.(*job).out) }
func fillOrder(o *order)               { fill(o.job.out) }
func fillUntyped(o unsafe.Pointer)     { fillOrder((*order)(o)) }
func fillHidden(h *hidden)             { fillAt(h.address, int(h.size)) }
func setNamed(value byte)              { named[3000] = value }

func fillEach(parts [][]byte) {
	for _, part := range parts {
		fill(part)
	}
}

func fillLast(list *link) {
	for list.next != nil {
		list = list.next
	}
	fill(list.out)
}

func fillWords(_, b []byte)            { fill(b) }
func fillBeyond(b, rounds []byte)      { fill(b[:64*len(rounds)]) }
func fillBackwards(b []byte, size int) { fill(b[:size]) }

func fillMisnamed(out *byte, offset int, rounds []byte) {
	fill(unsafe.Slice(out, offset+len(rounds))[offset:])
}
