package deps

import (
	"slices"
	"strings"
	"testing"
)

// wovenSource is the package that embeds the source of the woven runtime. Every test binary that
// reaches it is built and run again after an edit of that source.
const wovenSource = "internal/woven"

// mayReachWovenSource lists the packages that build woven programs, in their code or in their tests.
const mayReachWovenSource packageSet = "internal/woven internal/program/toolchain internal/program/build internal/test/programs/... " +
	"internal/ops/cli internal/ops/cli/programs cmd/distgear"

// TestWovenSourceStaysOutOfTheLibrary: a user's program does not carry the runtime's source, and an
// edit of that source affects few tests.
func TestWovenSourceStaysOutOfTheLibrary(t *testing.T) {
	tr := load(t)
	for pkg := range tr.packages {
		if own(pkg) || mayReachWovenSource.contains(pkg) {
			continue
		}
		if chain := tr.importChain(pkg, wovenSource); chain != nil {
			t.Errorf("%s reaches the source of the woven runtime: %s", pkg, strings.Join(chain, " → "))
		}
	}

	if tr.importChain("cmd/distgear", wovenSource) == nil {
		t.Error("the command does not reach the source of the woven runtime: does the test still fit the tree?")
	}
}

// importChain returns a shortest chain of imports from a package, with its tests, to another
// package. It returns nil if there is none.
func (t *tree) importChain(from, to string) []string {
	seen := map[string]bool{from: true}
	for chains := [][]string{{from}}; len(chains) > 0; chains = chains[1:] {
		chain := chains[0]
		last := chain[len(chain)-1]
		if last == to {
			return chain
		}

		for _, f := range t.packages[last] {
			if f.test && last != from {
				continue
			}
			for _, imported := range f.imports() {
				if !seen[imported] {
					seen[imported] = true
					chains = append(chains, append(slices.Clone(chain), imported))
				}
			}
		}
	}
	return nil
}
