// Package lite has what packages strings, strconv and slices would give to the code below package sync, which
// cannot import them.
//
// Only the packages beside this one may use its generic functions. They are all compiled without write barriers, so
// it does not matter whose instance the linker keeps.
package lite

import (
	"internal/bytealg"
	"internal/runtime/maps"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// Decimal formats a number that is not negative.
func Decimal(n int) string {
	digit := string(rune('0' + n%10))
	if n < 10 {
		return digit
	}
	return Decimal(n/10) + digit
}

// SplitList returns the entries of a list with commas.
func SplitList(list string) (entries []string) {
	for list != "" {
		var entry string
		entry, list, _ = stringslite.Cut(list, ",")
		entries = append(entries, entry)
	}
	return entries
}

// AfterLastSlash returns the last element of a path.
func AfterLastSlash(path string) string { return path[bytealg.LastIndexByteString(path, '/')+1:] }

// Contains reports whether a list has an element.
func Contains[T comparable](list []T, x T) bool {
	for _, y := range list {
		if y == x {
			return true
		}
	}
	return false
}

// Without removes an element from a list, in place.
func Without[T comparable](list []T, x T) []T {
	return Filter(list, func(y T) bool { return y != x })
}

// Filter keeps the elements that keep approves of, in place.
func Filter[T any](list []T, keep func(T) bool) []T {
	kept := list[:0]
	for _, x := range list {
		if keep(x) {
			kept = append(kept, x)
		}
	}
	clear(list[len(kept):])
	return kept
}

// KeptBuffer is the capacity above which a buffer is not used again.
const KeptBuffer = 1 << 20

// Emptied returns a buffer to use again, or nil in place of a large one.
func Emptied(buffer []byte) []byte {
	if cap(buffer) > KeptBuffer {
		return nil
	}
	return buffer[:0]
}

// BytesAt returns memory as a slice.
func BytesAt(p unsafe.Pointer, size uintptr) []byte { return unsafe.Slice((*byte)(p), size) }

// EachEntry visits the entries of a map whose type is known only at run time.
func EachEntry(t *runtime.DGMapType, m *maps.Map, visit func(key, element unsafe.Pointer)) {
	var entries maps.Iter
	entries.DGInit(t, m)
	for entries.Next(); entries.Key() != nil; entries.Next() {
		visit(entries.Key(), entries.Elem())
	}
}

// AfterLastDot returns all of a name that has no dot.
func AfterLastDot(name string) string { return name[bytealg.LastIndexByteString(name, '.')+1:] }
