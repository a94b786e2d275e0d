package runlog

import (
	"encoding/binary"
	"hash/fnv"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/sealed"
)

// InputSum returns a checksum of a run's input and, for a fork, its journal.
func InputSum(in string, journal []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write([]byte(in)) // never fails
	_, _ = h.Write(journal)
	return h.Sum64()
}

// AddSum adds a checksum to Raising.Sums.
func (r *Raising) AddSum(sum uint64) {
	r.Sums = string(binary.LittleEndian.AppendUint64([]byte(r.Sums), sum))
}

// Sum returns the checksum of a run that is raised with an input and, for a fork, a journal.
func (r *Raising) Sum(in string, journal []byte) uint64 {
	if len(r.Sums) < 8 {
		return InputSum(in, journal)
	}
	return binary.LittleEndian.Uint64([]byte(r.Sums[:8]))
}

// Repeats reports whether the raise is the one that has begun a run with a checksum.
func (r *Raising) Repeats(sum uint64, in string, journal []byte) bool {
	for rest := r.Sums; len(rest) >= 8; rest = rest[8:] {
		if binary.LittleEndian.Uint64([]byte(rest[:8])) == sum {
			return true
		}
	}
	return r.Sums == "" && InputSum(in, journal) == sum
}

// ViewKeys are the fields of a View that concern encryption.
type ViewKeys struct {
	Keys []sealed.KeyID // that an owner must have
	Sum  uint64         // see Run.Begin; hidden by the key of the input

	// EndState is Entry.State of the run's end, which a reader without the key cannot take from the journal.
	// Below feature level 12, only a run that needs a key has it.
	EndState string

	// These are set by the node that opens the view.
	SealedBy   sealed.KeyID // of the input and the journal; empty: they are plain
	MissingKey sealed.KeyID // if set, the input, the journal and the summary are still sealed
}

// The tags of this file in the extensions of a view and of a raise.
const (
	tagKeys = 40 + iota
	tagSum
	tagEndState
	tagRaisingSums
)

// AppendViewKeys appends the fields that View.ReadKeys reads to an extension. labels are those of the run's task.
func AppendViewKeys(b []byte, labels string, sum uint64, endState string) []byte {
	b = binenc.AppendUintField(b, tagSum, sum)
	if labels != "" || endState != "" {
		b = binenc.AppendField(binenc.AppendField(b, tagKeys, labels), tagEndState, endState)
	}
	return b
}

// ReadKeys sets the ViewKeys of a view from an extension.
func (v *View) ReadKeys(extension []byte) {
	labels, _ := binenc.Field(extension, tagKeys)
	state, _ := binenc.Field(extension, tagEndState)
	v.ViewKeys = ViewKeys{Keys: sealed.KeysIn(string(labels)), Sum: binenc.UintField(extension, tagSum), EndState: string(state)}
}

// Fingerprint returns a checksum of what a Resealing replaces, apart from signals, which never change.
func Fingerprint(input, journal, status []byte, sum uint64) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(appendNumbers(nil, sum, uint64(len(input)), uint64(len(journal)))) // never fails
	for _, part := range [][]byte{input, journal, status} {
		_, _ = h.Write(part)
	}
	return h.Sum64()
}

// A Resealing replaces the values of a run by the same values under another key.
type Resealing struct {
	Before uint64 // the Fingerprint of the view from which it was made
	Epoch  uint32 // of the sender's lease; 0: the run must have no owner

	Key                    sealed.KeyID
	Sum                    uint64
	Input, Journal, Status []byte
	Signals                []Signal // some of the pending ones
	Texts                  []ResealedText
}

// A ResealedText is the reason for which a run is parked, or the text with which an owner has given it back.
type ResealedText struct{ Old, New string }

// AppendResealing appends a resealing.
func AppendResealing(b []byte, s *Resealing) []byte {
	b = binenc.AppendBytes(appendNumbers(b, s.Before, uint64(s.Epoch), s.Sum), string(s.Key))
	b = binenc.AppendBytes(binenc.AppendBytes(binenc.AppendBytes(b, s.Input), s.Journal), s.Status)
	b = appendNumbers(appendSignals(b, s.Signals), uint64(len(s.Texts)))
	for _, text := range s.Texts {
		b = binenc.AppendBytes(binenc.AppendBytes(b, text.Old), text.New)
	}
	return b
}

// ParseResealing is the inverse of AppendResealing. Its byte slices point into b.
func ParseResealing(b []byte) (s Resealing, ok bool) {
	r := binenc.NewReader(b)
	s = Resealing{Before: r.Uvarint(), Epoch: r.Uint32(), Sum: r.Uvarint(), Key: sealed.KeyID(r.Text())}
	s.Input, s.Journal, s.Status, s.Signals = r.Bytes(), r.Bytes(), r.Bytes(), readSignals(&r)
	for n := r.Count(2); n > 0; n-- {
		s.Texts = append(s.Texts, ResealedText{Old: r.Text(), New: r.Text()})
	}
	return s, r.End() && IsKeyID(s.Key) && ValidJournal(s.Journal)
}

// IsKeyID reports whether an ID from an operation can be that of a key.
func IsKeyID(id sealed.KeyID) bool {
	return len(id) == 2*sealed.IDSize && !slices.ContainsFunc([]byte(id), func(c byte) bool { return c < '0' || c > 'f' })
}

// Status returns what SetStatus has stored.
func (r *Run) Status() []byte { return r.readTalk().status }

// Reseal applies a resealing, of which it keeps no bytes. Unless the run has Ended, the caller replaces the input.
func (r *Run) Reseal(s *Resealing) {
	r.sum = s.Sum
	r.valueSums = "" // they are plain or under the old key, and would let the hub test guesses of the input
	r.setJournal(nilIfEmpty(slices.Clone(s.Journal)))
	if r.Ended() { // it is being undone
		r.ensureExtra().input = slices.Clone(s.Input)
	}
	if r.HasTalk() {
		r.extra.talk.status = nilIfEmpty(slices.Clone(s.Status))
	}

	// The signal of a Raise stays as it is, because its key stands for that of the Raise's input.
	pending, replaced := r.Signals(), s.Signals
	for i := range pending {
		for len(replaced) > 0 && replaced[0].Number < pending[i].Number {
			replaced = replaced[1:]
		}
		if len(replaced) > 0 && replaced[0].Number == pending[i].Number && !r.MayRaise(pending[i].Number) {
			pending[i].Value = slices.Clone(replaced[0].Value)
		}
	}
}

// SignalKeys returns the keys of the pending signals, each once. None stands for plain values.
func (r *Run) SignalKeys() (ids []sealed.KeyID) {
	for _, s := range r.Signals() {
		id := sealed.KeyOf(s.Value)
		if id == "" && len(s.Value) > 0 && IsUserSignal(s.Name) {
			id = sealed.None
		}
		if id != "" && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// maxResealedSignals is how many bytes of pending signals one Resealing replaces, so that it fits into an operation.
const maxResealedSignals = 384 << 10

// AppendSignalsToReseal appends the first pending signals that need another key than id, in the form of AppendUntaken.
func (r *Run) AppendSignalsToReseal(b []byte, id sealed.KeyID) []byte {
	var signals []Signal
	room := maxResealedSignals
	for _, s := range r.Untaken() {
		if len(s.Value) == 0 || sealed.KeyOf(s.Value) == id || r.MayRaise(s.Number) {
			continue
		}
		if room -= len(s.Name) + len(s.Value) + 2*sealed.Overhead; room < 0 {
			break
		}
		signals = append(signals, s)
	}
	return appendSignals(b, signals)
}
