package objects

import (
	"context"

	"github.com/distgear/distgear/internal/node/objects/lockcache"
)

// A lockedContext is the context of a function that RunAndRelease calls under a lock. Nested calls find in it
// the token of a lock (tokenKey), and all locks that the goroutine holds, from the innermost one outwards
// (lockedKey).
type lockedContext struct {
	context.Context
	lock  *Lock
	token lockcache.Token
}

// tokenKey is the key of the token under which a lock is held.
type tokenKey struct{ lock *Lock }

// lockedKey is the key of the innermost lockedContext.
type lockedKey struct{}

// Value implements context.Context.
func (c *lockedContext) Value(key any) any {
	switch k := key.(type) {
	case lockedKey:
		return c
	case tokenKey:
		if k.lock == c.lock {
			return c.token
		}
	}
	return c.Context.Value(key)
}

// innermostLock returns the innermost lockedContext in ctx, or nil.
func innermostLock(ctx context.Context) *lockedContext {
	c, _ := ctx.Value(lockedKey{}).(*lockedContext)
	return c
}

// outer returns the lockedContext around c, or nil.
func (c *lockedContext) outer() *lockedContext { return innermostLock(c.Context) }
