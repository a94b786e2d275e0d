package runlog

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
)

// RetryVerb is the Verb of the note that an operator has made an ended run go on.
const RetryVerb = "retry"

// Retrial is an operator's request to resume a failed run with the same ID.
type Retrial struct {
	Epoch   uint32 // of the run's last owner when Journal was made; the request is void after another
	Reason  string
	Journal []byte // replaces the run's: see Run.Units
}

// AppendRetrial appends a retrial.
func AppendRetrial(b []byte, t *Retrial) []byte {
	b = binenc.AppendBytes(binary.AppendUvarint(b, uint64(t.Epoch)), t.Reason)
	return append(b, t.Journal...)
}

// ParseRetrial is the inverse of AppendRetrial. The journal points into b.
func ParseRetrial(b []byte) (t Retrial, ok bool) {
	r := binenc.NewReader(b)
	t = Retrial{Epoch: r.Uint32(), Reason: r.Text(), Journal: r.Rest()}
	return t, !r.Bad() && ValidJournal(t.Journal)
}

// DropChoices removes the pending signals that no program has sent. A run that was terminated may still have an operator's
// decision, which was not meant for its retry.
func (r *Run) DropChoices() {
	if r.extra != nil {
		r.extra.signals = r.Untaken()
	}
}

// Retry makes an ended run one that goes on from a journal. It keeps its labels, its notes, and the signals
// that it has not taken. Its task must hold the input again.
//
// It does not adopt changed plans: a step that has got another name or place since would be done a second time.
func (r *Run) Retry(journal []byte) {
	r.setJournal(nilIfEmpty(journal))
	r.panics = 0
	r.flags &^= cancelled | adopting | unwind | unwound | ended
	if r.extra != nil {
		r.extra.summary, r.extra.input = nil, nil
	}

	// The handler's calls of SetStatus after the failure do not come again.
	if r.HasTalk() {
		r.extra.talk.statusNumber = 0
	}
}
