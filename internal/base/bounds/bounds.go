// Package bounds lets a test cross the limits of the product with little work.
//
//	const maxOwnedRuns = 10_000
//	slots := bounds.Of(maxOwnedRuns, 4)
//
// A program that is linked with [LinkerFlag] has the second value, and all others the first. It is no
// setting: hubs whose bounds differ would not apply the ledger alike.
package bounds

// LinkerFlag is the value for -ldflags that shrinks all bounds.
const LinkerFlag = "-X github.com/distgear/distgear/internal/base/bounds.shrunk=yes"

// shrunk is set only by the linker.
var shrunk string

// Of returns limit, or handful in a program that is linked with LinkerFlag.
func Of[N ~int | ~int64](limit, handful N) N {
	if shrunk != "" {
		return handful
	}
	return limit
}
