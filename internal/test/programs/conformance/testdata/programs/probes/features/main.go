// The program uses a cipher and a hash seed of main in other processes, and says what each of them
// finds when it asks the processor. It reads its input to the end first.
package main

import (
	"crypto/aes"
	"crypto/cipher"
	"fmt"
	"hash/maphash"
	"io"
	"os"

	"corpus/internal/steps"
)

func main() {
	fmt.Println("begun")
	io.Copy(io.Discard, os.Stdin)

	block, _ := aes.NewCipher([]byte("0123456789abcdef"))
	gcm, _ := cipher.NewGCM(block)
	seed, nonce := maphash.MakeSeed(), make([]byte, gcm.NonceSize())

	processes := map[int]bool{}
	for range 4 {
		var sealed []byte
		var hash uint64
		var found bool
		steps.InTurn(func() {
			sealed, hash, found = gcm.Seal(nil, nonce, []byte("secret"), nil), maphash.String(seed, "key"), hasAES()
			processes[os.Getpid()] = true
		})
		text, err := gcm.Open(nil, nonce, sealed, nil)
		fmt.Println(string(text), err, hash == maphash.String(seed, "key"), "aes", found)
	}
	fmt.Println(len(processes), "processes")
}

// hasAES asks as libraries do, with assembly of its own.
func hasAES() bool
