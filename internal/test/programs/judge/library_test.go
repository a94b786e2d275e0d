//go:build linux && (amd64 || arm64)

package main

import (
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// Go's own tests pass with objects that one member makes and another uses. `make judge` runs all.
// These packages fill a table in a constructor, or compute in assembly.
func TestStandardLibrary(t *testing.T) {
	testkit.Long(t, "it builds the tests of four of Go's packages")
	sample := map[string]string{
		"compress/zlib": "^(TestDecompressor|TestWriterDictIsUsed|ExampleNewReader|ExampleNewWriter)$",
		"crypto/des":    "^Test(DESEncryptBlock|DESDecryptBlock|EncryptTripleDES)$",
		"hash/crc32":    "^Test(Golden|GoldenMarshal)$",
		"crypto/cipher": "^(TestCFBVectors|TestOFB|ExampleNewGCM_decrypt|ExampleStreamReader)$",
	}

	for pkg, tests := range sample {
		t.Run(pkg, func(t *testing.T) {
			// A judge that kept every call at home would pass them too.
			total, out := judgeOne(t, pkg, tests, nil)
			if want := strings.Count(tests, "|") + 1; total.verdicts != [...]int{passed: want, failed: 0} || total.travelled != want {
				t.Errorf("want %d tests that pass with calls in members:\n%s", want, out)
			}
		})
	}
}
