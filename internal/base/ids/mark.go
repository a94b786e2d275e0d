package ids

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"strings"
)

// An ID that a user has chosen becomes free again, and may then stand for other work. So idempotency keys have a mark
// beside the ID, which is a checksum of the work.

// WorkSum returns the checksum of a run or task from that of its input. kind is the name of the event or action under
// which the work was sent, and key that of its tenant.
func WorkSum(executor, kind, key string, input uint64) uint64 {
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, 128), input)
	for _, name := range [...]string{executor, kind, key} {
		b = append(binary.AppendUvarint(b, uint64(len(name))), name...)
	}
	sum := sha256.Sum256(b)
	return binary.LittleEndian.Uint64(sum[:])
}

// markSize is the length of a mark: a tilde and 16 hexadecimal digits.
const markSize = 17

// Mark returns the mark for a checksum, or "" for 0.
func Mark(sum uint64) string {
	if sum == 0 {
		return ""
	}
	var bytes [8]byte
	return string(hex.AppendEncode(append(make([]byte, 0, markSize), '~'), binary.BigEndian.AppendUint64(bytes[:0], sum)))
}

// Unmarked returns a text without the mark at its end, if it has one.
func Unmarked(text string) string {
	at := len(text) - markSize
	if at <= 0 || text[at] != '~' || strings.Trim(text[at+1:], "0123456789abcdef") != "" {
		return text
	}
	return text[:at]
}
