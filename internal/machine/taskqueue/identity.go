package taskqueue

import (
	"cmp"
	"encoding/binary"
	"strings"
)

// An ID stands for one piece of work. This file has the rules that follow from that: another submission under the ID
// must be of the same work, and the idempotency key shows which work the ID stood for.

// SumSize is the size of one checksum in Sums, in bytes.
const SumSize = 8

// maxSums bounds the bytes of Sums in a message.
const maxSums = 128 * SumSize

// Sums are checksums of one value, each of SumSize bytes. A value has several, because releases of a program may
// encode it differently, and may encrypt it with different keys. Empty means that the value is not known.
type Sums string

// Add returns s with a further checksum, unless s has it or is full.
func (s Sums) Add(sum uint64) Sums {
	one := Sums(binary.LittleEndian.AppendUint64(make([]byte, 0, SumSize), sum))
	if s.has(one) || len(s) >= maxSums {
		return s
	}
	return s + one
}

// First returns the first checksum. s must not be empty.
func (s Sums) First() uint64 { return binary.LittleEndian.Uint64([]byte(s[:SumSize])) }

// All yields the checksums.
func (s Sums) All(yield func(uint64) bool) {
	for len(s) >= SumSize && yield(s.First()) {
		s = s[SumSize:]
	}
}

// IsValid reports whether Add could have returned s.
func (s Sums) IsValid() bool { return len(s)%SumSize == 0 && len(s) <= maxSums }

// Contradict reports whether two values are known, and have no checksum in common.
func (s Sums) Contradict(other Sums) bool { return s != "" && other != "" && !s.Overlap(other) }

// Overlap reports whether two values have a checksum in common.
func (s Sums) Overlap(other Sums) bool {
	for rest := other; len(rest) >= SumSize; rest = rest[SumSize:] {
		if s.has(rest[:SumSize]) {
			return true
		}
	}
	return false
}

func (s Sums) has(one Sums) bool {
	for ; len(s) >= SumSize; s = s[SumSize:] {
		if s[:SumSize] == one {
			return true
		}
	}
	return false
}

// AppendSums appends the Sums of a submitted task to a list that has an element for each task.
func AppendSums(b []byte, s Sums) []byte { return appendText(b, string(s)) }

// CutSums returns the first element of a list that AppendSums wrote, and the rest. A list that has ended, or is
// malformed, has empty elements.
func CutSums(list []byte) (s Sums, rest []byte) {
	if len(list) == 0 {
		return "", nil
	}

	r := newReader(list)
	if s = Sums(r.Text()); r.Bad() || !s.IsValid() {
		return "", nil
	}
	return s, r.Rest()
}

// An Identity is the work for which the ID of a task stands. The zero value is not known.
type Identity struct {
	Kind  string
	Batch string
	Sums  Sums // of the executor, the action, the key and the input
}

// Identity returns the identity of the task that s describes.
func (s *Spec) Identity() Identity {
	if strings.HasPrefix(s.Batch, traceMark) {
		return Identity{Kind: s.Kind, Sums: s.Sums}
	}
	return Identity{Kind: s.Kind, Batch: s.Batch, Sums: s.Sums}
}

// Identity returns the task's identity.
func (t *Task[V]) Identity() Identity {
	return Identity{Kind: t.Kind(), Batch: t.Batch(), Sums: t.sums()}
}

// Excludes reports whether a submission is of other work than the known task that has its ID. A submission for
// another batch is, because that batch would end without the task.
func (known Identity) Excludes(submitted Identity) bool {
	if known.Kind == "" || submitted.Kind == "" {
		return false
	}
	return known.Kind != submitted.Kind || known.Sums.Contradict(submitted.Sums) || submitted.Batch != "" && submitted.Batch != known.Batch
}

// Append appends the identity in the form that ParseIdentity reads.
func (known Identity) Append(b []byte) []byte {
	return AppendSums(appendText(appendText(b, known.Kind), known.Batch), known.Sums)
}

// ParseIdentity parses what Identity.Append wrote. For other bytes it returns the zero value.
func ParseIdentity(b []byte) Identity {
	r := newReader(b)
	known := Identity{Kind: r.Text(), Batch: r.Text(), Sums: Sums(r.Text())}
	if r.Bad() {
		return Identity{}
	}
	return known
}

func (t *Task[V]) sums() Sums {
	if t.rare == nil {
		return ""
	}
	return t.rare.sums
}

// IDRules are the rules for IDs and batches that logs below feature level 12 do without. They are not part of the
// state: the host sets them before each operation.
type IDRules struct {
	// Strict compares batches too, and keeps a batch that has a failure or is unread.
	Strict bool

	// Executor is the name that goes into the idempotency keys of scheduled tasks, since another executor may have a
	// schedule of the same name. Empty: those keys have no mark.
	Executor string

	// Retain is how long a task whose ID was chosen is kept if neither its Spec nor the Limits say, in ms.
	// 0: as any other task.
	Retain int64

	// RetainFailed is how long a machine without a Keeper keeps a failed task, with or without an ID, in ms.
	// 0: as any other task.
	RetainFailed int64
}

// DurableRetain is the IDRules.Retain of a durable executor: a day, in ms.
const DurableRetain = 24 * 3_600_000

// batchRetain is how long an unread batch is kept, and one with a failed task if Limits.RetainFailed is 0, in ms. No
// operator can delete a batch, so it must expire.
const batchRetain = 7 * DurableRetain

// SetIDRules sets the rules of the operations that follow.
func (m *Machine[V]) SetIDRules(r IDRules) { m.idRules = r }

// conflicts reports whether a submission must be refused because a known task has its ID.
func (m *Machine[V]) conflicts(known *Task[V], submitted Identity) bool {
	if !m.idRules.Strict {
		submitted.Batch = ""
	}
	return known.Identity().Excludes(submitted)
}

// applyIDRules applies the retentions of the IDRules to a task that has just ended.
func (m *Machine[V]) applyIDRules(t *Task[V]) {
	if m.keepsAsFailed(t) {
		t.needRare().retainFailed = m.idRules.RetainFailed
	}
	if m.idRules.Retain != 0 && m.limits.Retain == 0 && t.ID != "" && !t.Generated {
		t.needRare().retain = cmp.Or(t.needRare().retain, m.idRules.Retain)
	}
}

func (m *Machine[V]) keepsAsFailed(t *Task[V]) bool {
	return m.idRules.RetainFailed != 0 && t.HasFailed()
}

// MarksLabel is the label, with the value "1", of a worker that adds checksums to idempotency keys.
const MarksLabel = "_marks"

// AllWorkersMark reports whether each worker that offers a kind has MarksLabel.
func (m *Machine[V]) AllWorkersMark(kind string) bool {
	for _, w := range m.dispatch.workers {
		if w.kinds[kind] && w.offer.Labels[MarksLabel] == "" {
			return false
		}
	}
	return true
}

// KeySum returns the checksum that belongs into the task's idempotency key; 0: the key is the ID alone.
func (t *Task[V]) KeySum() uint64 {
	if t.rare == nil || !t.rare.marked {
		return 0
	}
	return t.rare.sums.First()
}

// keepsKey reports whether the worker of a task that was just leased would use the same idempotency key as all others.
// The first worker decides, since one of release 0.5.0 knows only the ID.
func (t *Task[V]) keepsKey() bool {
	if t.sums() == "" {
		return true
	}

	labels := t.worker.offer.Labels
	if labels[MarksLabel] != "" {
		t.rare.marked = t.rare.marked || t.Epoch == 1
		return true
	}
	return !t.rare.marked || labels[ProgramLabel] == "" // without that label, the worker would get the task again for ever
}

// otherKeyReason explains why a task does not go to a worker for which keepsKey is false.
const otherKeyReason = "an earlier attempt had an idempotency key that DistGear 0.5.0 cannot give: start a worker of a later release"
