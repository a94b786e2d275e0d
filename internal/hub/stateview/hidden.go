package stateview

// This file decides which values no view shows. The catalogue has the hidden fields, types and roots.

import (
	"slices"

	"github.com/distgear/distgear/internal/hub/storedform"
	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/woven/catalogue"
	"github.com/distgear/distgear/internal/woven/protocol"
)

// mostAliasWork bounds the search for what hidden fields point to.
const mostAliasWork = mostWork / 5

// secrets is what a reader knows about hidden values.
type secrets struct {
	names   map[string]bool
	nodes   map[*catalogue.Node]bool // the results of hidesNode
	targets map[target]bool          // of the hidden roots, and of the hidden fields near the roots
}

// A target is what a pointer leads to: a field or the elements of an object, or with a nil node a map or a channel.
type target struct {
	object uint64
	node   *catalogue.Node
}

// hidesAnything reports whether the state has hidden names. Its first call prepares r.secrets.
func (r *reader) hidesAnything() bool {
	if r.secrets == nil {
		r.secrets = &secrets{r.catalogue.HiddenNames(), map[*catalogue.Node]bool{}, map[target]bool{}}
		if len(r.secrets.names) > 0 {
			r.findHiddenTargets()
		}
	}
	return len(r.secrets.names) > 0
}

// isHidden reports whether a value, or what it resolves to, must be neither shown nor entered.
func (v value) isHidden() bool {
	if !v.exists() || !v.hidesAnything() {
		return false
	}

	for i := 0; i <= mostIndirections && v.exists(); i, v = i+1, v.inner() {
		if v.hasHiddenName() || v.hidesTarget(target{v.object.ID, v.Node}) {
			return true
		}

		// A slice or a string may be cut from a hidden array.
		if to := v.target(); to.object != 0 && (v.hidesTarget(to) || v.hidesNode(to.node)) {
			return true
		}

		// The cursors of a map, and whether a path finds an entry, betray its keys.
		if v.kind() == catalogue.Map {
			key := v.Type.KeyType()
			return key != nil && (v.hidesType(key) || slices.ContainsFunc(key.Form().Nodes, v.hidesNode))
		}
	}
	return false
}

func (v value) hasHiddenName() bool { return v.hidesType(v.Type) || v.hidesNode(v.Node) }

// hidesType reports whether a type is hidden, or is an array of a hidden one. A node does not tell, since it has only
// the outermost and the innermost type of nested arrays.
func (r *reader) hidesType(t *storedform.Type) bool {
	if t == nil || !r.hidesAnything() {
		return false
	}
	return r.secrets.names[catalogue.WithoutArguments(t.Name)] || t.Kind == catalogue.Array && r.hidesType(t.ElemType())
}

// hasHiddenPart reports whether a key is hidden, or anything within it that Go compares. The type of the map does not
// tell that for a key with an interface.
func (v value) hasHiddenPart() bool {
	if !v.exists() || !v.hidesAnything() {
		return false
	}

	switch v.catalogue.Work++; {
	case v.isHidden():
		return true
	case v.kind() == catalogue.Interface:
		return v.elem().hasHiddenPart()
	case v.kind() == catalogue.Struct:
		return slices.ContainsFunc(v.fields(), func(f member) bool { return f.value.hasHiddenPart() })
	case v.kind() == catalogue.Array:
		s, _ := v.sequence()
		for i := range s.length {
			if s.at(i).hasHiddenPart() {
				return true
			}
		}
	}
	return false
}

// hidesNode reports whether a node is, or lies within, a hidden field or a value of a hidden type.
func (r *reader) hidesNode(n *catalogue.Node) bool {
	if n == nil || n.Type == nil {
		return false
	}

	hides, isKnown := r.secrets.nodes[n]
	if !isKnown {
		hides = r.hidesType(r.catalogue.Of(n.Declared)) || n.Parent != nil && (r.secrets.names[n.FullName()] || r.hidesNode(n.Parent))
		r.secrets.nodes[n] = hides
	}
	return hides
}

func (r *reader) hidesTarget(t target) bool {
	for !r.secrets.targets[t] {
		if t.node == nil {
			return false
		}
		t.node = t.node.Parent
	}
	return true
}

// target returns what a map, a channel, a slice or a long string refers to, and for all else the zero value.
func (v value) target() target {
	switch v.kind() {
	case catalogue.Map, catalogue.Chan:
		if p := v.leaf().Pointer; p.To == protocol.ToObject {
			return target{object: p.Target}
		}
	case catalogue.Slice, catalogue.String:
		if first := v.follow(v.leaf().Pointer, nil); first.exists() {
			return target{first.object.ID, first.Node}
		}
	default:
	}
	return target{}
}

// findHiddenTargets notes what the hidden roots and fields lead to, so that another field with the same pointer does not
// show it. Nothing is stored about who points to an object, so the search covers only the structs near the roots.
func (r *reader) findHiddenTargets() {
	var queue []value
	for _, root := range r.roots() {
		if r.secrets.names[root.name] {
			r.hideTargetsOf(root.value)
		}
		queue = append(queue, root.value)
	}

	visited := map[identity]bool{}
	for end := r.catalogue.Work + mostAliasWork; len(queue) > 0 && r.catalogue.Work < end && len(visited) < mostOwners; queue = queue[1:] {
		v, _ := queue[0].resolve()
		if v.exists() && (queue[0].hasHiddenName() || v.hasHiddenName()) {
			r.hideTargetsOf(v)
		} else if v.kind() == catalogue.Struct && !visited[v.identity()] {
			visited[v.identity()] = true
			for _, f := range v.fields() {
				queue = append(queue, f.value)
			}
		}
	}
}

// hideTargetsOf hides what a value resolves to, and the collections in that. It stops at further pointers, since those
// often lead back to the whole server.
func (r *reader) hideTargetsOf(declared value) {
	var hide func(v value)
	hide = func(v value) {
		if to := v.target(); to.object != 0 {
			r.secrets.targets[to] = true
		} else if v.kind() == catalogue.Struct {
			for _, f := range v.fields() {
				hide(f.value)
			}
		}
	}

	for i, v := 0, declared; i <= mostIndirections && v.exists(); i, v = i+1, v.inner() {
		if v.object.ID != 0 {
			r.secrets.targets[target{v.object.ID, v.Node}] = true
		}
		hide(v)
	}
}

// refuseHidden ends a path that goes on behind a hidden value. The message is the same whatever the next step is.
func (v value) refuseHidden(path string) {
	if v.isHidden() {
		giveUp(status.Forbidden, "%s is hidden, and no right shows its parts; see hidden: in the server's distgear.yaml", path)
	}
}
