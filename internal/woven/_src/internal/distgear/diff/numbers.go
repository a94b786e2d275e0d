package diff

// This file encodes and applies changes of numbers, which are most of the bytes that travel. A number
// that is unchanged is never written: another process may be changing that one.

import (
	"internal/distgear/lite"
	"internal/distgear/masks"
	"internal/distgear/protocol"
	"runtime"
	"unsafe"
)

const (
	// fewBytes is the size below which a row of numbers is compared one by one.
	fewBytes = 8 * wordSize

	// runCost is what the code, offset and length of a run are worth, in bytes and in time.
	runCost = 16
)

func wordsAt(p unsafe.Pointer, size uintptr) []uint64 {
	return unsafe.Slice((*uint64)(p), size/wordSize)
}

// EncodeNonZero encodes the numbers at p, which belong at an offset, without their blocks of zeroes.
func EncodeNonZero(w *protocol.Writer, p unsafe.Pointer, offset, size uintptr) {
	for start := uintptr(0); start < size; {
		end := start
		for end < size && !IsZero(unsafe.Add(p, end), min(ZeroRun, size-end)) {
			end = min(end+ZeroRun, size)
		}
		if end > start {
			EncodeRun(w, unsafe.Add(p, start), offset+start, end-start)
		}
		start = end + ZeroRun
	}
}

// EncodeRun encodes the numbers at p, which belong at an offset.
func EncodeRun(w *protocol.Writer, p unsafe.Pointer, offset, size uintptr) {
	BeginChange(w, protocol.ChangeBytes, offset)
	w.Bytes(lite.BytesAt(p, size))
}

// EncodeChangedNumbers writes how a row of numbers on one card differs from its twin, and updates the twin.
func EncodeChangedNumbers(w *protocol.Writer, now, twin unsafe.Pointer, offset, size, unit uintptr) {
	if size < fewBytes {
		encodeFewNumbers(w, now, twin, offset, size, unit)
		return
	}

	head := -uintptr(now) % wordSize
	tail := size - (size-head)%wordSize
	if head > 0 {
		encodeFewNumbers(w, now, twin, offset, head, unit)
	}
	encodeChangedWords(w, unsafe.Add(now, head), unsafe.Add(twin, head), offset+head, tail-head, unit)
	if tail < size {
		encodeFewNumbers(w, unsafe.Add(now, tail), unsafe.Add(twin, tail), offset+tail, size-tail, unit)
	}
}

// encodeChangedWords is EncodeChangedNumbers for whole words. It sends runs, or where there are many, as
// in an image whose every fourth byte stays, all words with a mask.
func encodeChangedWords(w *protocol.Writer, now, twin unsafe.Pointer, offset, size, unit uintptr) {
	var mask masks.Mask
	mask.Compare(wordsAt(now, size), wordsAt(twin, size), unit)

	changed, runs := mask.Count()
	if runs > 1 {
		first, end := mask.Span()
		if (end-first)*(wordSize+1) < changed+(runs-1)*runCost {
			BeginChange(w, protocol.ChangeMasked, offset+uintptr(first)*wordSize)
			w.Bytes(mask.Bytes()[first:end])
			*w = append(*w, lite.BytesAt(twin, size)[first*wordSize:end*wordSize]...)
			return
		}
	}

	for start, end := 0, 0; runs > 0; runs-- {
		start, end = mask.Run(end)
		EncodeRun(w, unsafe.Add(twin, start), offset+uintptr(start), uintptr(end-start))
	}
}

func encodeFewNumbers(w *protocol.Writer, now, twin unsafe.Pointer, offset, size, unit uintptr) {
	switch unit {
	case 1:
		encodeRuns[uint8](w, now, twin, offset, size)
	case 2:
		encodeRuns[uint16](w, now, twin, offset, size)
	case 4:
		encodeRuns[uint32](w, now, twin, offset, size)
	default:
		encodeRuns[uint64](w, now, twin, offset, size)
	}
}

// encodeRuns writes the runs of numbers that differ from their twins, and updates the twins. It
// compares whole numbers, so that no process ever sees a part of a new one.
func encodeRuns[T uint8 | uint16 | uint32 | uint64](w *protocol.Writer, nowAt, twinAt unsafe.Pointer, offset, size uintptr) {
	unit := unsafe.Sizeof(T(0))
	now, twin := unsafe.Slice((*T)(nowAt), size/unit), unsafe.Slice((*T)(twinAt), size/unit)
	for i := 0; i < len(now); i++ {
		first := i
		for ; i < len(now) && now[i] != twin[i]; i++ {
			twin[i] = now[i]
		}
		if i > first {
			EncodeRun(w, unsafe.Pointer(&twin[first]), offset+uintptr(first)*unit, uintptr(i-first)*unit)
		}
	}
}

// DecodeSharedNumbers applies a change of numbers at p to shared memory and its twins, and likewise those
// that follow it in the object at start. Taking the twins' lock for each would make a scattered change wait
// for the memory of the one before.
func DecodeSharedNumbers(r *protocol.Reader, code byte, start, p unsafe.Pointer) {
	runtime.DGFreezeTwins()
	for written := 0; ; {
		mask, values := ReadNumbers(r, code)
		written += len(values) + fewBytes
		StoreSharedNumbers(p, mask, values)

		if written > FrozenBytes || len(r.Rest) == 0 || r.Rest[0] != protocol.ChangeBytes && r.Rest[0] != protocol.ChangeMasked {
			break
		}
		code, p = r.Byte(), unsafe.Add(start, r.Uint())
	}
	runtime.DGThawTwins()
}

// StoreSharedNumbers writes to memory and to its twins, which must be frozen.
func StoreSharedNumbers(p unsafe.Pointer, mask, values []byte) {
	// This process has the object at another address, so its cards end elsewhere than the sender's.
	for len(values) > 0 {
		n := min(len(values), int(runtime.DGCardSize-uintptr(p)%runtime.DGCardSize))
		StoreNumbers(p, mask, values[:n])
		if twin := runtime.DGTwinIfAny(p); twin != nil {
			StoreNumbers(twin, mask, values[:n])
		}

		values = values[n:]
		if len(values) > 0 {
			p, mask = unsafe.Add(p, n), mask[min(n/wordSize, len(mask)):]
		}
	}
}

// ReadNumbers reads the value of protocol.ChangeBytes, which has no mask, or of protocol.ChangeMasked.
func ReadNumbers(r *protocol.Reader, code byte) (mask, values []byte) {
	if code == protocol.ChangeBytes {
		return nil, r.Bytes()
	}
	mask = r.Bytes()
	return mask, r.Take(uint64(len(mask)) * wordSize)
}

// StoreNumbers writes what ReadNumbers has read to memory.
func StoreNumbers(p unsafe.Pointer, mask, values []byte) {
	if size := uintptr(len(values)); mask == nil {
		copy(lite.BytesAt(p, size), values)
	} else {
		masks.Store(wordsAt(p, size), mask[:size/wordSize], values)
	}
}
