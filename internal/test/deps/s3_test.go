package deps

import (
	"strings"
	"testing"
)

// s3Store is the only package of the product that may import the S3 client.
const s3Store = "internal/ops/s3store"

// TestS3StaysOutOfTheLibrary: no package that a user's program can import reaches the S3 client.
func TestS3StaysOutOfTheLibrary(t *testing.T) {
	tr := load(t)
	for pkg := range tr.packages {
		if own(pkg) || packageSet("internal/... cmd/...").contains(pkg) {
			continue
		}
		if chain := tr.importChain(pkg, s3Store); chain != nil {
			t.Errorf("%s reaches the S3 client: %s", pkg, strings.Join(chain, " → "))
		}
	}

	if tr.importChain("cmd/distgear", s3Store) == nil {
		t.Error("the command does not reach the S3 client: does the test still fit the tree?")
	}
}
