package seal

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/distgear/distgear/internal/base/sealed"
)

// The limits of a list of keys.
const (
	maxKeys     = 16
	maxFileSize = 64 << 10 // bytes
)

// readKeys reads a list of keys from a file, which may also be the 32 bytes of one key.
func readKeys(path string) (*keyList, error) {
	// Opening a pipe would block, and its content could not be read again.
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, errors.New("it is not a regular file: name the file that has the keys")
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // it was only read

	data, err := io.ReadAll(io.LimitReader(f, maxFileSize+1))
	switch {
	case err != nil:
		return nil, err
	case len(data) > maxFileSize:
		return nil, fmt.Errorf("it has more than %d bytes, so it is not a list of keys", maxFileSize)
	case len(data) == keySize && !isText(string(data)):
		k, err := newKey(data)
		return &keyList{listed: []*Key{k}, seals: true}, err
	}
	return parseKeys(string(data))
}

// isText reports whether the content of a file was written by a person. 32 random bytes practically never are.
func isText(content string) bool {
	content = withoutEncoding(content)
	return utf8.ValidString(content) && !strings.ContainsFunc(content, func(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) })
}

// withoutEncoding drops byte order marks, and the zeros of UTF-16. That is enough, since keys are ASCII.
func withoutEncoding(text string) string {
	text = strings.TrimPrefix(strings.TrimPrefix(text, "\xff\xfe"), "\xfe\xff")
	return strings.NewReplacer("\x00", "", "\ufeff", "").Replace(text)
}

// parseKeys parses a list of keys. Its errors quote nothing, because a mistyped key is still a secret.
func parseKeys(text string) (*keyList, error) {
	words := splitKeys(withoutEncoding(text))
	switch {
	case len(words) == 0:
		return nil, errors.New("the list is empty: `distgear keys new` makes a key")
	case len(words) > maxKeys:
		return nil, fmt.Errorf("the list has %d items, and %d keys are allowed", len(words), maxKeys)
	}

	list := &keyList{seals: !isNone(words[0])}
	var faults []error
	for i, word := range words {
		if isNone(word) {
			continue
		}

		material := decodeKey(word)
		if material == nil {
			faults = append(faults, fmt.Errorf("item %d, of %d characters, is not 32 bytes in base64 or hex: `distgear keys new` makes a key", i+1, len(word)))
			continue
		}
		k, err := newKey(material)
		if err != nil {
			return nil, err
		}

		switch same := findKey(list.listed, k.id); {
		case same == nil:
			list.listed = append(list.listed, k)
		case *same.secret() != *k.secret():
			faults = append(faults, fmt.Errorf("item %d has the ID %s of another key by chance: make a new one", i+1, k.id))
		}
	}
	return list, errors.Join(faults...)
}

func isNone(word string) bool { return strings.EqualFold(word, string(sealed.None)) }

// splitKeys returns the items of a list, without comments. It takes lists in JSON and YAML too.
func splitKeys(text string) (words []string) {
	separates := func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(",;\"'[]“”‘’\x1a", r) }
	for line := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '\n' || r == '\r' }) {
		line, _, _ = strings.Cut(line, "#")
		words = append(words, strings.FieldsFunc(line, separates)...)
	}
	return slices.DeleteFunc(words, func(word string) bool { return word == "-" })
}

// decodeKey returns the bytes of a key, or nil if the word is none.
func decodeKey(word string) []byte {
	if b, err := hex.DecodeString(strings.TrimPrefix(word, "0x")); err == nil && len(b) == keySize {
		return b
	}

	// Without its padding, a word with a slash may be the path of a file that is not mounted yet. That must
	// not become a key, since a path is easy to guess.
	encodings := []*base64.Encoding{base64.StdEncoding, base64.URLEncoding, base64.RawURLEncoding}
	if !strings.Contains(word, "/") {
		encodings = append(encodings, base64.RawStdEncoding)
	}
	for _, encoding := range encodings {
		if b, err := encoding.Strict().DecodeString(strings.TrimPrefix(word, "base64:")); err == nil && len(b) == keySize {
			return b
		}
	}
	return nil
}

// longWord matches what may be a key, or most of one.
var longWord = regexp.MustCompile(`[A-Za-z0-9+/_-]{32,}=*`)

// HideKeys returns a line of a configuration without anything that may be a key, for a message.
func HideKeys(line string) string { return longWord.ReplaceAllString(line, "…") }
