// Hashes and ciphers write shared state and buffers in assembly.
package main

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/md5"
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"hash/crc32"

	"corpus/internal/steps"
)

func main() {
	data := bytes.Repeat([]byte("sixteen bytes..."), 513)[:8192]
	block, _ := aes.NewCipher(data[:16])
	gcm, _ := cipher.NewGCM(block)
	stream, digest, old := cipher.NewCTR(block, make([]byte, 16)), sha256.New(), md5.New()
	steps.Watch(func() any {
		return fmt.Sprintf("%08x %.6x %.6x", crc32.ChecksumIEEE(data), digest.Sum(nil), old.Sum(nil))
	},
		func() { digest.Write(data[:1000]) },
		func() { old.Write(data) },
		func() { block.Encrypt(data[4090:], data[:16]) },
		func() { stream.XORKeyStream(data, data) },
		func() { stream.XORKeyStream(data, data) },
		func() { subtle.XORBytes(data[:4096], data[:4096], data[4096:]) },
		func() { subtle.XORBytes(data[4096:], data[4096:], data[:4096]) },
		func() { gcm.Seal(data[:0], make([]byte, 12), data, nil) },
		func() { digest.Write(data) },
	)
}
