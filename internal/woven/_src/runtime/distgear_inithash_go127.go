//go:build go1.27

package runtime

import "internal/runtime/maps"

// dgInitHash chooses the hash function of maps by the processor's features, and draws its key.
func dgInitHash() {
	maps.UseAeshash = false
	maps.AlgInit()
}
