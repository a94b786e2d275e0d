package copies

// This file recognises the values that differ at each start of a copy, and so are no settings: what it has drawn
// from crypto/rand, and what it has read from the clock.

import (
	"internal/distgear/member"
	"runtime"
	_ "unsafe" // for go:linkname
)

const (
	// drawnBytes is the length of the part of each draw that is remembered. Keys and UUIDs change a few bytes.
	drawnBytes = 6

	// drawnLetters is the length of the beginning by which a draw is recognised in base 16, 32 or 64, or in rand.Text.
	drawnLetters = 8

	// shortestDraw is the length below which a draw would too often equal a setting by chance.
	shortestDraw = 4

	mostDraws = 1 << 16
)

// A startUpLog has what the copy has drawn before its join. Each key of draws has its bit in beginnings.
type startUpLog struct {
	beganAt int64           // by the wall clock
	draws   map[string]bool // nil before the first, and after the join

	// beginnings has a bit for the first two bytes of each key of draws. A lookup for each byte of a large cache or
	// file would keep the world stopped for seconds.
	beginnings [256][256 / 8]byte
}

var startUp startUpLog

// NoteDraw follows each use of crypto/rand's generator. It takes the lock, and keeps no pointer to the bytes.
//
//go:linkname NoteDraw
func NoteDraw(drawn []byte) {
	if len(drawn) < shortestDraw || !runtime.DGAwaitsJoin.Load() {
		return
	}

	member.Lock()
	defer member.Unlock()
	if startUp.draws == nil {
		startUp.draws = map[string]bool{}
	}
	if len(startUp.draws) > mostDraws {
		return
	}

	// A big.Int has the bytes in reverse.
	part := drawn
	if len(drawn) >= wordSize {
		part = drawn[len(drawn)-1-drawnBytes:]
	}
	part = part[:min(len(part), drawnBytes)]
	var reversed [drawnBytes]byte
	for i, b := range part {
		reversed[len(part)-1-i] = b
	}
	startUp.addDraw(string(part))
	startUp.addDraw(string(reversed[:len(part)]))

	const letters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
	const base32 = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
	var first uint64
	var ofText [drawnLetters]byte
	for i, b := range drawn[:min(len(drawn), drawnLetters)] {
		first, ofText[i] = first|uint64(b)<<(56-8*i), base32[b%32]
	}
	startUp.addDraw(string(ofText[:]))
	startUp.addDraw(spell(first, "0123456789abcdef", 4))
	startUp.addDraw(spell(first, "0123456789ABCDEF", 4))
	startUp.addDraw(spell(first, base32, 5))
	startUp.addDraw(spell(first, letters+"+/", 6))
	startUp.addDraw(spell(first, letters+"-_", 6))
}

func (l *startUpLog) addDraw(form string) {
	l.draws[form] = true
	l.beginnings[form[0]][form[1]/8] |= 1 << (form[1] % 8)
}

func (l *startUpLog) isDraw(form string) bool {
	return l.beginnings[form[0]][form[1]/8]&(1<<(form[1]%8)) != 0 && l.draws[form]
}

// spell writes the leading bits of a word in an alphabet with so many bits for each letter.
func spell(word uint64, alphabet string, bits int) string {
	var text [drawnLetters]byte
	for i := range text {
		text[i], word = alphabet[word>>(64-bits)], word<<bits
	}
	return string(text[:])
}

func (l *startUpLog) hasDrawnBytes(bytes string) bool {
	if len(bytes) < drawnBytes {
		return len(bytes) >= shortestDraw && l.isDraw(bytes)
	}

	for i := 0; i+drawnBytes <= len(bytes) && l.draws != nil; i++ {
		if l.isDraw(bytes[i : i+drawnBytes]) {
			return true
		}
	}
	return false
}

// cutDrawnWord returns the text around the first word that spells a draw.
func (l *startUpLog) cutDrawnWord(text string) (before, after string, found bool) {
	for i := 0; i+drawnLetters <= len(text) && l.draws != nil; i++ {
		if l.isDraw(text[i : i+drawnLetters]) {
			end := i + drawnLetters
			for end < len(text) && isOfEncoding(text[end]) {
				end++
			}
			return text[:i], text[end:], true
		}
	}
	return text, "", false
}

// isOfEncoding reports whether a letter may occur in base 64 or in a UUID.
func isOfEncoding(b byte) bool {
	return 'a' <= b && b <= 'z' || 'A' <= b && b <= 'Z' || '0' <= b && b <= '9' || b == '+' || b == '/' || b == '-' || b == '_'
}

// isTimestamp reports whether a number is a moment of this copy's start-up, as time.Time's Unix, UnixMilli,
// UnixMicro or UnixNano returns it.
func (l *startUpLog) isTimestamp(n int64) bool {
	for unit := int64(1); unit <= 1000*millisecond; unit *= 1000 {
		if began := l.beganAt / unit; began <= n && n < 2*began && n <= runtime.DGWallTime()/unit {
			return true
		}
	}
	return false
}
