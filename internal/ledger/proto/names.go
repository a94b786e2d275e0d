package proto

import (
	"encoding/hex"
	"strings"
)

// OncePrefix begins the name of the lock behind a Once. The name of the Once follows.
const OncePrefix = "\x00once\x00"

// The ledger keeps a Counter and the mark of a Once as the same kind of object. Its parameter says which of them a name
// belongs to.
const (
	PlainCounter = iota
	OnceCounter
)

// KeySeparator stands between the name of a map and an encoded key, in the name of the lock of that key.
const KeySeparator = "\x00"

// DisplayName returns what users call the object that the ledger has under a name. For the lock of a Once that is the name of
// the Once, and once is true. For the lock of a key it is map[key]. The ledger has hashes in place of names that are too
// long for it; DisplayName returns such a hash in hexadecimal.
func DisplayName(k Kind, name string) (display string, once bool) {
	if k == KindTransactions {
		return "the node", false
	}
	if k != KindLock {
		return name, false
	}

	if rest, ok := strings.CutPrefix(name, OncePrefix); ok {
		if hash, ok := strings.CutPrefix(rest, "\x00"); ok {
			return hex.EncodeToString([]byte(hash)), true
		}
		return rest, true
	}

	of, key, ok := strings.Cut(name, KeySeparator)
	if !ok || of == "" {
		return name, false
	}
	return of + "[" + displayKey(key) + "]", false
}

// displayKey returns an encoded key of a map for people.
func displayKey(key string) string {
	if _, err := hex.DecodeString(key); err == nil && len(key) == 64 {
		return key // a hash
	}
	if key == "" {
		return ""
	}

	// The first byte says how the rest is encoded: see package codec.
	if key[0] == 'b' {
		return hex.EncodeToString([]byte(key[1:]))
	}
	return key[1:]
}
