package runner

import "context"

// A Holder is notified of the locks, permits and leaderships that a command's handler takes, and of its other effects.
type Holder interface {
	// Hold records that the handler has taken what the text describes, until it calls release.
	// Further calls of release do nothing.
	Hold(what string) (release func())

	// BeforeEffect is called before the handler does anything else that its run's journal does not record. It returns
	// when all that the handler has seen is stored. If that fails, it ends the handler's context and returns why.
	BeforeEffect() error

	// RefuseRepeat stops the handler at a change that each replay would repeat, and returns the error for it. It returns
	// nil if no replay can follow.
	RefuseRepeat(reason string) error

	// ChangeOnce calls change and journals its result, or returns the result that the journal has for kind and identity.
	// identity has no spaces. what describes the change for an operator. work is the event or action that it starts, if any.
	ChangeOnce(ctx context.Context, kind, identity, what, work string, change func(context.Context) ([]byte, error)) ([]byte, error)

	// WatchError is called with the error of another handler, and returns it as the handler is to get it.
	WatchError(err error) error
}

// repeatsKey is the context key of the command that AllowRepeats was called for.
type repeatsKey struct{}

// AllowRepeats returns a context for which GuardOf returns nil.
func AllowRepeats(ctx context.Context) context.Context {
	return context.WithValue(ctx, repeatsKey{}, CommandOf(ctx))
}

// GuardOf returns the Holder that must journal or refuse a change with ctx, or nil if there is none.
func GuardOf(ctx context.Context) Holder {
	c := CommandOf(ctx)
	if c == nil {
		return nil
	}
	if h := c.holder.Load(); h != nil && ctx.Value(repeatsKey{}) != c {
		return *h
	}
	return nil
}

// HasHolder reports whether the command that ctx belongs to has a Holder.
func HasHolder(ctx context.Context) bool {
	c := CommandOf(ctx)
	return c != nil && c.holder.Load() != nil
}

// BeforeEffect calls the Holder of the command that ctx belongs to, if there is one.
func BeforeEffect(ctx context.Context) error {
	if c := CommandOf(ctx); c != nil {
		if h := c.holder.Load(); h != nil {
			return (*h).BeforeEffect()
		}
	}
	return nil
}

// WatchError calls the Holder of the command that ctx belongs to. Without a Holder or an error it returns err.
func WatchError(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if c := CommandOf(ctx); c != nil {
		if h := c.holder.Load(); h != nil {
			return (*h).WatchError(err)
		}
	}
	return err
}

// SetHolder registers the context's Holder.
func (c *Context) SetHolder(h *Holder) { c.holder.Store(h) }

// A Hold is something that a handler has taken. A nil Hold is one that no Holder knows of.
type Hold struct{ release func() }

// NoteHold notifies the Holder of the command that ctx belongs to. It returns nil if there is none.
func NoteHold(ctx context.Context, what interface{ Describe() string }) *Hold {
	c := CommandOf(ctx)
	if c == nil {
		return nil
	}
	h := c.holder.Load()
	if h == nil {
		return nil
	}
	return &Hold{(*h).Hold(what.Describe())}
}

// Release notifies the Holder that the handler has given back what it held.
func (h *Hold) Release() {
	if h != nil {
		h.release()
	}
}
