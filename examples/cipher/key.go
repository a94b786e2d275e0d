package main

import (
	"slices"
	"strings"
)

// A key has the plain letter for each cipher letter from a to z, or a dot if that is not known.
type key string

const noKey = key("..........................")

// read deciphers a text of lower-case letters and spaces.
func (k key) read(text string) string {
	return strings.Map(func(r rune) rune {
		if r == ' ' {
			return r
		}
		return rune(k[r-'a'])
	}, text)
}

// with returns k extended so that it reads cipher as plain, and reports whether that is possible.
func (k key) with(cipher, plain string) (key, bool) {
	if len(cipher) != len(plain) {
		return k, false
	}

	letters := []byte(k)
	for i := range len(cipher) {
		known := &letters[cipher[i]-'a']
		if *known != plain[i] && (*known != '.' || slices.Contains(letters, plain[i])) {
			return k, false
		}
		*known = plain[i]
	}
	return key(letters), true
}

// A dictionary has words by their shapes, the most frequent first.
type dictionary map[string][]string

// shapeOf returns what no substitution changes: for each letter, where it first occurs.
func shapeOf(word string) string {
	shape := make([]rune, len(word))
	for i := range shape {
		shape[i] = rune(strings.IndexByte(word, word[i]))
	}
	return string(shape)
}

// readings returns up to limit words that a cipher word can be under k.
func (d dictionary) readings(k key, cipher string, limit int) (words []string) {
	for _, word := range d[shapeOf(cipher)] {
		if _, ok := k.with(cipher, word); ok {
			if words = append(words, word); len(words) == limit {
				break
			}
		}
	}
	return words
}

// judge returns the belief in a key, and the number of words that it makes impossible. The belief is
// 0.5 for noKey, and 1 for a key that reads all words of the text as words of the dictionary.
func (d dictionary) judge(k key, text []string) (belief float64, impossible int) {
	var progress float64
	for _, word := range text {
		if len(d.readings(k, word, 1)) == 0 {
			impossible++
			continue
		}
		progress += 1 - float64(strings.Count(k.read(word), "."))/float64(len(word))
	}

	return max(0.01, 0.5+(progress-3*float64(impossible))/float64(2*len(text))), impossible
}
