package member

// This file recognises the values that differ at each start of a copy, and so are no settings: what it has drawn
// from crypto/rand, and what it has read from the clock.

import (
	"runtime"
	_ "unsafe" // for go:linkname
)

const (
	// drawnBytes is the length of the part of each draw that is remembered. Keys and UUIDs change a few bytes.
	drawnBytes = 6

	// drawnLetters is the length of the beginning by which a draw is recognised in hexadecimal, base 64 or rand.Text.
	drawnLetters = 8

	mostDraws = 1 << 16
)

var startUp struct {
	beganAt int64           // by the wall clock
	draws   map[string]bool // nil before the first, and after the join
}

func init() { startUp.beganAt = runtime.DGWallTime() }

// noteDraw follows each use of crypto/rand's generator. It takes the lock, and keeps no pointer to the bytes.
//
//go:linkname noteDraw
func noteDraw(drawn []byte) {
	if len(drawn) < wordSize || !runtime.DGAwaitsJoin.Load() {
		return
	}

	lock()
	defer unlock()
	if startUp.draws == nil {
		startUp.draws = map[string]bool{}
	}
	if len(startUp.draws) > mostDraws {
		return
	}

	// A big.Int has the bytes in reverse.
	var reversed [drawnBytes]byte
	part := drawn[len(drawn)-1-drawnBytes:][:drawnBytes]
	for i, b := range part {
		reversed[drawnBytes-1-i] = b
	}
	startUp.draws[string(part)], startUp.draws[string(reversed[:])] = true, true

	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
	var first uint64
	var ofText [drawnLetters]byte
	for i := range drawnLetters {
		first, ofText[i] = first<<8|uint64(drawn[i]), (letters[:26] + "234567")[drawn[i]%32]
	}
	startUp.draws[string(ofText[:])] = true
	startUp.draws[spell(first, "0123456789abcdef", 4)] = true
	startUp.draws[spell(first, letters+"+/", 6)] = true
	startUp.draws[spell(first, letters+"-_", 6)] = true
}

// spell writes the leading bits of a word in an alphabet with so many bits for each letter.
func spell(word uint64, alphabet string, bits int) string {
	var text [drawnLetters]byte
	for i := range text {
		text[i], word = alphabet[word>>(64-bits)], word<<bits
	}
	return string(text[:])
}

func hasDrawnBytes(bytes string) bool {
	for i := 0; i+drawnBytes <= len(bytes) && startUp.draws != nil; i++ {
		if startUp.draws[bytes[i:i+drawnBytes]] {
			return true
		}
	}
	return false
}

func beginsLikeDrawnText(text string) bool {
	return len(text) >= drawnLetters && startUp.draws[text[:drawnLetters]]
}

// isTimestampOfStart reports whether a number is a moment of this copy's start-up, as time.Time's Unix, UnixMilli,
// UnixMicro or UnixNano returns it.
func isTimestampOfStart(n int64) bool {
	for unit := int64(1); unit <= 1000*millisecond; unit *= 1000 {
		if began := startUp.beganAt / unit; began <= n && n < 2*began && n <= runtime.DGWallTime()/unit {
			return true
		}
	}
	return false
}
