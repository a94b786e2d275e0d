package nodeapi

import (
	"runtime"
	"weak"
)

// Shared is like Node.Value, but holds the value weakly: once no caller references it, it is
// dropped, and the next call creates a new one. Of calls at the same time, several may run create,
// but all return one result. A key must always be used with the same T, and never with Value.
func Shared[T any](n *Node, key any, create func() *T) *T { return SharedAny(n, key, create).(*T) }

// SharedAny is Shared for a key that callers use with different types. It returns the existing
// value whatever its type.
func SharedAny[T any](n *Node, key any, create func() *T) any {
	if existing := n.Existing(key); existing != nil {
		return existing
	}
	p := create() // without the lock: it may log, or ask for other keys

	n.mu.Lock()
	defer n.mu.Unlock()
	if existing := n.values[key].load(); existing != nil {
		return existing
	}

	w := weak.Make(p)
	v := &value{loadWeak: func() any {
		if p := w.Value(); p != nil {
			return p
		}
		return nil
	}}
	if n.values == nil {
		n.values = map[any]*value{}
	}
	n.values[key] = v

	// The cleanup must not keep the node, which may refer to p.
	node := weak.Make(n)
	runtime.AddCleanup(p, func(v *value) {
		if n := node.Value(); n != nil {
			n.forget(key, v)
		}
	}, v)
	return p
}

// forget removes the entry of a value that was garbage collected.
func (n *Node) forget(key any, v *value) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.values[key] == v { // otherwise a new value has replaced it
		delete(n.values, key)
	}
}
