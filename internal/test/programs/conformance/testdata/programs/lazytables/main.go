// Objects of the standard library work in a process that has never called their constructors.
package main

import (
	"bytes"
	"compress/flate"
	"crypto/des"
	"crypto/elliptic"
	"fmt"
	"hash/crc32"
	"hash/crc64"
	"io"

	"corpus/internal/steps"
)

// "hello", packed with the fixed table of Huffman codes.
var packed = []byte{0xcb, 0x48, 0xcd, 0xc9, 0xc9, 0x07, 0x00}

func main() {
	for range 4 {
		block, _ := des.NewCipher([]byte("8bytekey"))
		reader := flate.NewReader(bytes.NewReader(packed))
		ieee, castagnoli := crc32.NewIEEE(), crc32.New(crc32.MakeTable(crc32.Castagnoli))
		long, curve := crc64.New(crc64.MakeTable(crc64.ECMA)), elliptic.P384()

		steps.InTurn(func() {
			sealed := make([]byte, block.BlockSize())
			block.Encrypt(sealed, []byte("a secret"))
			text, err := io.ReadAll(reader)
			io.MultiWriter(ieee, castagnoli, long).Write(bytes.Repeat(text, 1000))
			fmt.Printf("%x %s %v %x %x %x %d\n", sealed, text, err, ieee.Sum32(), castagnoli.Sum32(), long.Sum64(), curve.Params().BitSize)
		})
	}
}
