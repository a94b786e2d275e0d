package testkit

import "regexp"

// Unmarked returns a text without the checksums that idempotency keys and nested runs have under a chosen ID. It is
// for tests of the rest of a key.
func Unmarked(text string) string {
	return regexp.MustCompile(`~[0-9a-f]{16}`).ReplaceAllString(text, "")
}
