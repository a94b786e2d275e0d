package member

// This file has what packages strings, strconv and slices would give.

import (
	"internal/bytealg"
	"internal/stringslite"
)

func decimal(n int) string {
	digit := string(rune('0' + n%10))
	if n < 10 {
		return digit
	}
	return decimal(n/10) + digit
}

func hexadecimal(n uint64) string {
	digit := "0123456789abcdef"[n%16:][:1]
	if n < 16 {
		return digit
	}
	return hexadecimal(n/16) + digit
}

// digestOfText is stored, and so must never change.
func digestOfText(text string) (digest uint64) {
	for i := range len(text) {
		digest = (digest ^ uint64(text[i])) * 0x100000001b3
	}
	return digest
}

func splitList(list string) (entries []string) {
	for list != "" {
		var entry string
		entry, list, _ = stringslite.Cut(list, ",")
		entries = append(entries, entry)
	}
	return entries
}

func afterLastSlash(path string) string { return path[bytealg.LastIndexByteString(path, '/')+1:] }

func contains[T comparable](list []T, x T) bool {
	for _, y := range list {
		if y == x {
			return true
		}
	}
	return false
}

func without[T comparable](list []T, x T) []T {
	return filter(list, func(y T) bool { return y != x })
}

// filter keeps the elements that keep approves of, in place.
func filter[T any](list []T, keep func(T) bool) []T {
	kept := list[:0]
	for _, x := range list {
		if keep(x) {
			kept = append(kept, x)
		}
	}
	clear(list[len(kept):])
	return kept
}
