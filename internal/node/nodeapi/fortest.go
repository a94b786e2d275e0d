package nodeapi

import "context"

type forTestKey struct{}

// ForTest returns a context for the Join of a test's node. Unless its Config has a Dir, that node works in memory. It
// ignores the directory that the environment or distgear.yaml names: it would otherwise open the program's real
// data, and resume its runs.
func ForTest(ctx context.Context) context.Context {
	return context.WithValue(ctx, forTestKey{}, true)
}

// IsForTest reports whether ctx derives from a result of ForTest.
func IsForTest(ctx context.Context) bool { return ctx.Value(forTestKey{}) != nil }
