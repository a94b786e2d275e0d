package taskqueue

import (
	"encoding/binary"
	"math"
)

// The messages of UseDeployRules. Each travels in a place that older hubs and nodes do not read.

// WorkerNews accompanies the offer of a session.
type WorkerNews struct {
	Parts      []Part           // all that the session has
	Conditions []LeaseCondition // those that have changed
}

// AppendWorkerNews appends news. The result is never empty.
func AppendWorkerNews(b []byte, n *WorkerNews) []byte {
	b = binary.AppendUvarint(b, uint64(len(n.Parts)))
	for i := range n.Parts {
		p := &n.Parts[i]
		b = binary.AppendUvarint(b, uint64(p.Number))
		b = binary.AppendUvarint(b, uint64(max(p.Offer.NestedSlots, 0)))
		b = appendText(b, AppendOffer(nil, &p.Offer))
	}
	return AppendConditions(b, n.Conditions)
}

// ParseWorkerNews parses news.
func ParseWorkerNews(b []byte) (n WorkerNews, err error) {
	r := newReader(b)
	for range r.Count(3) {
		number, nested := r.Uint32(), r.size()
		o, err := ParseOffer(r.Bytes())
		r.require(err == nil && number > 0)
		o.NestedSlots = nested
		n.Parts = append(n.Parts, Part{number, o})
	}
	if r.Bad() {
		return n, ErrMalformed
	}

	n.Conditions, err = ParseConditions(r.Rest())
	return n, err
}

// AppendConditions appends a list of conditions.
func AppendConditions(b []byte, all []LeaseCondition) []byte {
	for _, c := range all {
		b = append(AppendLease(b, c.Lease), byte(c.Condition))
	}
	return b
}

// ParseConditions parses a list of conditions.
func ParseConditions(b []byte) (all []LeaseCondition, err error) {
	r := newReader(b)
	for !r.atEnd() {
		all = append(all, LeaseCondition{r.lease(), Condition(r.Uint(uint64(maxCondition)))})
	}
	return all, r.end()
}

// AppendPlacement appends what accompanies the Grant of a task: the part of the worker that has it, and its depth.
func AppendPlacement(b []byte, part uint32, depth uint8) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(b, uint64(part)), uint64(depth))
}

// ParsePlacement parses what AppendPlacement wrote. Without one, both results are 0.
func ParsePlacement(b []byte) (part uint32, depth uint8) {
	r := newReader(b)
	return r.Uint32(), uint8(r.Uint(math.MaxUint8))
}

// AppendID appends the ID of a task to a list.
func AppendID(b []byte, id string) []byte { return appendText(b, id) }

// ParseIDs parses a list of IDs.
func ParseIDs(b []byte) (ids []string, err error) {
	r := newReader(b)
	for !r.atEnd() {
		ids = append(ids, r.Text())
	}
	return ids, r.end()
}
