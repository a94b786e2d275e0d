// Assembly reads and writes parts of a large array that its process has not touched.
package main

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/sha256"
	"crypto/subtle"

	"corpus/internal/arrays"
)

func main() {
	arrays.Try("crc32", func(b []byte) any { return arrays.Sum(b[1:]) })
	arrays.Try("count", func(b []byte) any { return bytes.Count(b, []byte{7}) })
	arrays.Try("equal", func(b []byte) any { return bytes.Equal(b, arrays.New(len(b))) })
	arrays.Try("sha256", func(b []byte) any { return sha256.Sum256(arrays.Seam(b, 3))[0] })
	arrays.Try("xor", func(b []byte) any { return subtle.XORBytes(arrays.Seam(b, 1), arrays.Seam(b, 3), arrays.Seam(b, 5)) })
	arrays.Try("aes", func(b []byte) any {
		block, err := aes.NewCipher(b[:16])
		cipher.NewCTR(block, b[16:32]).XORKeyStream(b[4*arrays.Chunk-5:], b[4*arrays.Chunk-5:])
		return err
	})

	// Zeroes differ from a twin only if that has got the content of the chunk.
	arrays.Try("zeroes", func(b []byte) any {
		part := arrays.Seam(b, 2)
		return subtle.XORBytes(part, part, part)
	})
}
