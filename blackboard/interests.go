package blackboard

import "math/rand/v2"

// A reader is something that the controller must evaluate again when what it has read
// changes: an offer, or the stop condition.
type reader struct {
	offer     *offer // nil for the stop condition
	interests []*interest
}

// An interest is a query that a reader has made. That of a region is also a node of a treap.
type interest struct {
	query  query
	reader *reader

	serial      uint64 // orders intervals with the same beginning
	weight      uint64 // random; a parent's is greater
	left, right *interest
	reach       float64 // the greatest end of an interval in this subtree
}

// A topic is the most selective part of a query that has no place in a treap.
type topic struct {
	id, support ID
	level, key  string
	hasKey      bool
}

// interests finds the readers that a change concerns, without a look at the others. The
// zero value is empty.
type interests struct {
	byTopic  map[topic]map[*interest]struct{}
	byRegion map[string]*interest // by level: a treap, ordered by the beginning in the first dimension
	serial   uint64
}

// topicOf returns the topic of q. It returns false if q belongs into a treap.
func topicOf(q *query) (topic, bool) {
	switch {
	case q.id != 0:
		return topic{id: q.id}, true
	case q.hasSupport:
		return topic{support: q.support}, true
	case len(q.region) > 0:
		return topic{}, false
	}
	return topic{level: q.level, key: q.key, hasKey: q.hasKey}, true
}

// set replaces the interests of r.
func (x *interests) set(r *reader, queries []query) {
	if x.byTopic == nil {
		x.byTopic, x.byRegion = map[topic]map[*interest]struct{}{}, map[string]*interest{}
	}

	for _, in := range r.interests {
		if t, ok := topicOf(&in.query); !ok {
			x.byRegion[in.query.level] = x.byRegion[in.query.level].without(in)
		} else if delete(x.byTopic[t], in); len(x.byTopic[t]) == 0 {
			delete(x.byTopic, t)
		}
	}

	r.interests = nil
	for _, q := range queries {
		x.serial++
		in := &interest{query: q, reader: r, serial: x.serial, weight: rand.Uint64()}
		r.interests = append(r.interests, in)

		t, ok := topicOf(&q)
		if !ok {
			before, after := x.byRegion[q.level].split(in)
			x.byRegion[q.level] = merge(merge(before, in.updated()), after)
			continue
		}
		if x.byTopic[t] == nil {
			x.byTopic[t] = map[*interest]struct{}{}
		}
		x.byTopic[t][in] = struct{}{}
	}
}

// concerned calls visit, perhaps repeatedly, for each reader with a query that h matches.
func (x *interests) concerned(h *rawHypothesis, visit func(*reader)) {
	check := func(in *interest) {
		if in.query.matches(h) {
			visit(in.reader)
		}
	}

	topics := []topic{{id: h.ID}, {level: h.Level}, {level: h.Level, key: h.Key, hasKey: true}}
	for _, id := range h.Support {
		topics = append(topics, topic{support: id})
	}
	for _, t := range topics {
		for in := range x.byTopic[t] {
			check(in)
		}
	}

	if len(h.Place) > 0 {
		x.byRegion[h.Level].overlapping(h.Place[0], check)
	}
}

func (in *interest) interval() Interval { return in.query.region[0] }

func (in *interest) precedes(other *interest) bool {
	a, b := in.interval().From, other.interval().From
	return a < b || a == b && in.serial < other.serial
}

// updated computes the reach of a node from its children, and returns the node.
func (in *interest) updated() *interest {
	in.reach = in.interval().To
	for _, child := range [...]*interest{in.left, in.right} {
		if child != nil {
			in.reach = max(in.reach, child.reach)
		}
	}
	return in
}

// split divides a treap into the nodes that precede at, and the others.
func (in *interest) split(at *interest) (before, after *interest) {
	switch {
	case in == nil:
		return nil, nil
	case in.precedes(at):
		in.right, after = in.right.split(at)
		return in.updated(), after
	}
	before, in.left = in.left.split(at)
	return before, in.updated()
}

// merge joins two treaps. All nodes of a precede those of b.
func merge(a, b *interest) *interest {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	case a.weight > b.weight:
		a.right = merge(a.right, b)
		return a.updated()
	}
	b.left = merge(a, b.left)
	return b.updated()
}

// without removes a node that the treap has, and returns the new root.
func (in *interest) without(node *interest) *interest {
	switch {
	case in == node:
		return merge(in.left, in.right)
	case node.precedes(in):
		in.left = in.left.without(node)
	default:
		in.right = in.right.without(node)
	}
	return in.updated()
}

// overlapping calls visit for each node of a treap whose interval overlaps the given one.
func (in *interest) overlapping(with Interval, visit func(*interest)) {
	if in == nil || in.reach < with.From {
		return
	}

	in.left.overlapping(with, visit)
	if in.interval().From <= with.To {
		if in.interval().To >= with.From {
			visit(in)
		}
		in.right.overlapping(with, visit)
	}
}
