// Command argon2 derives keys from passwords with Argon2id of golang.org/x/crypto: 64 MiB, three
// passes and four lanes.
package main

import (
	"fmt"

	"golang.org/x/crypto/argon2"
)

func main() {
	for i := range 8 {
		password := fmt.Appendf(nil, "password %d", i)
		fmt.Printf("%x\n", argon2.IDKey(password, []byte("a salt of 16 B.."), 3, 64<<10, 4, 32))
	}
}
