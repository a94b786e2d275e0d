// The built-in and library ways to write into a slice.
package main

import (
	"encoding/binary"
	"encoding/hex"
	"slices"
	"sort"
	"strconv"
	"strings"
	"unicode/utf8"
	"unsafe"

	"corpus/internal/steps"
)

func main() {
	s := []int{5, 2, 8, 1, 9, 3}
	steps.Watch(func() any { return s },
		func() { _ = append(s[:1], 7) },
		func() { _ = append(s[:2], s[4:]...) },
		func() { copy(s[1:], s) },
		func() { sort.Slice(s, func(i, j int) bool { return s[i] > s[j] }) },
		func() { slices.Sort(s) },
		func() { slices.Reverse(s) },
		func() { _ = slices.Delete(s, 1, 3) },
		func() { *(*[3]int)(s[3:]) = [3]int{4, 5, 6} },
		func() { _ = append(s[:1], make([]int, 2)...) },
		func() {
			for i := range s {
				s[i] = 0
			}
		},
	)

	b := []byte("............")
	steps.Watch(func() any { return string(b) },
		func() { copy(b, "copied") },
		func() { _ = append(b[:6], "more"...) },
		func() { binary.BigEndian.PutUint64(b[1:], 0x4142434445464748) },
		func() { strconv.AppendInt(b[:0], 12345, 10) },
		func() { utf8.EncodeRune(b[5:], '世') },
		func() { hex.Encode(b, []byte("hexhex")) },
		func() { *(*byte)(unsafe.Add(unsafe.Pointer(&b[0]), 11)) = '!' },
	)

	words := strings.Fields("a b c d")
	steps.Watch(func() any { return words }, func() { copy(words, words[2:]) }, func() { clear(words[1:3]) })
}
