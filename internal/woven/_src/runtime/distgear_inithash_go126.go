//go:build !go1.27

package runtime

// dgInitHash chooses the hash function of maps by the processor's features, and draws its key.
func dgInitHash() {
	useAeshash = false
	alginit()
}
