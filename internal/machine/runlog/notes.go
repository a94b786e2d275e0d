package runlog

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// Note records an intervention in a run, or that its owner needed one. It is kept as long as the run.
type Note struct {
	At   int64  // ledger time, ms
	Verb string // such as "cancel"
	Node string // through which the request came
	By   string // the operator, as given to that node; empty: unknown
	Text string // the subject or the reason
}

// AdoptVerb is the Verb of the note that an operator has resumed a parked run.
const AdoptVerb = "adopt"

// AcknowledgeVerb is the Verb of the note that an operator has seen the signals that a run has ended without.
const AcknowledgeVerb = "acknowledge"

// AdoptRefused is the Text of such a note if the run was parked again.
const AdoptRefused = "refused"

// HandOverVerb is the Verb of the note by which a run hands steps over to a fork. Its Text is "FORK (STEPS)". The ledger
// may shorten that, but not the ID.
const HandOverVerb = "hand over to"

// HandsOver reports whether the note has HandOverVerb.
func (n Note) HandsOver() bool { return n.Verb == HandOverVerb }

// maxNotes limits the notes of a run; the oldest are dropped.
const maxNotes = 32

// Note adds a note, with its strings shortened and copied. With keepsHandOver, the first hand-over is never dropped.
func (r *Run) Note(n Note, keepsHandOver bool) {
	for _, s := range []*string{&n.Verb, &n.Node, &n.By, &n.Text} {
		*s = strings.Clone(taskqueue.ShortenMessage(*s))
	}

	m := r.ensureExtra()
	if len(m.notes) == maxNotes {
		oldest := 0
		if keepsHandOver && m.notes[0].HandsOver() {
			oldest = 1
		}
		m.notes = slices.Delete(m.notes, oldest, oldest+1)
	}
	m.notes = append(m.notes, n)
}

// HasHandedOver reports whether the run has handed steps over to a fork. r may be nil.
func (r *Run) HasHandedOver() bool { return r != nil && slices.ContainsFunc(r.Notes(), Note.HandsOver) }

// Notes returns the notes, oldest first.
func (r *Run) Notes() []Note {
	if r.extra == nil {
		return nil
	}
	return r.extra.notes
}

// appendNotes appends the notes as an optional last field, so that states and views in the format
// without notes remain valid.
func appendNotes(b []byte, ns []Note) []byte {
	if len(ns) == 0 {
		return b
	}

	b = binary.AppendUvarint(b, uint64(len(ns)))
	for i := range ns {
		n := &ns[i]
		b = binary.AppendUvarint(b, uint64(max(n.At, 0)))
		for _, s := range []string{n.Verb, n.Node, n.By, n.Text} {
			b = binenc.AppendBytes(b, s)
		}
	}
	return b
}

// readNotes decodes the output of appendNotes, which must end the input.
func readNotes(r *binenc.Reader) (ns []Note) {
	if r.Bad() || len(r.Rest()) == 0 {
		return nil
	}

	n := r.Count(5)
	if n == 0 { // it would have been left out
		r.Fail()
	}
	for ; n > 0; n-- {
		ns = append(ns, Note{At: r.Int(), Verb: r.Text(), Node: r.Text(), By: r.Text(), Text: r.Text()})
	}
	return ns
}
