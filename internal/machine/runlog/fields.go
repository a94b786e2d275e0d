package runlog

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
)

// The tags of a run's extension, which is part of its snapshot. The first two also precede its leases.
// Hubs that know no extension refuse a snapshot with one, so the ledger sets these fields only at a level
// that they cannot reach.
const (
	tagRaisedVersion = 1 + iota
	tagEpochBase
	tagAwaitedBy
	tagForks
	tagLabels // also precedes leases, and follows views
)

// LeaseFields are the fields of a run that its lease has no place for.
type LeaseFields struct {
	RaisedVersion int    // see SetRaisedVersion
	EpochBase     uint64 // see SetEpochBase
	Labels        string
	Round         uint64 // see Run.Round
	FirstRound    uint64 // see Run.FirstRound
	StatusNumber  uint64 // see Run.SetStatus
	Arrivals      string // see ReadArrivals

	EarlierRequests Requests // of the rounds before this one
	KeySum          uint64   // for the idempotency keys of the run's steps; 0: they have none
	HandlerSum      uint64   // see Run.SetHandlerSum
}

// SetRaisedVersion records the version of the event that has raised the run.
func (r *Run) SetRaisedVersion(version uint64) { r.version = uint32(min(version, math.MaxInt32)) }

// EpochBits is how many of the low bits of an epoch count leases, in a run that has an epoch base.
const EpochBits = 22

// SetEpochBase makes the epochs in the run's commands higher than those of all runs that were raised before
// now, in ms. Workers remember a run's epoch for a while, and would refuse a new run with the same ID.
func (r *Run) SetEpochBase(now int64) { r.ensureExtra().epochBase = uint64(now) << EpochBits }

// AddWaiter records the number of a run that is to wake when this one ends. That is its parent, and rarely
// also a fork of the parent.
func (r *Run) AddWaiter(number uint64) {
	if r.awaitedBy == 0 || r.awaitedBy == number {
		r.awaitedBy = number
	} else if m := r.ensureExtra(); !slices.Contains(m.alsoAwaitedBy, number) {
		m.alsoAwaitedBy = append(m.alsoAwaitedBy, number)
	}
}

// AppendWaiters appends the numbers that AddWaiter has recorded to a list.
func (r *Run) AppendWaiters(list []uint64) []uint64 {
	if r.awaitedBy != 0 {
		list = append(list, r.awaitedBy)
	}
	if r.extra != nil {
		list = append(list, r.extra.alsoAwaitedBy...)
	}
	return list
}

// TakeWaiters is AppendWaiters, and forgets the numbers.
func (r *Run) TakeWaiters(list []uint64) []uint64 {
	list = r.AppendWaiters(list)
	if r.awaitedBy = 0; r.extra != nil {
		r.extra.alsoAwaitedBy = nil
	}
	return list
}

// AddFork records the ID of a run that continues this one, and may have to undo its children.
func (r *Run) AddFork(id string) {
	if m := r.ensureExtra(); !slices.Contains(m.forks, id) {
		m.forks = append(m.forks, id)
	}
}

// Forks returns the IDs that AddFork has recorded.
func (r *Run) Forks() []string {
	if r.extra == nil {
		return nil
	}
	return r.extra.forks
}

// LeaseExtension returns the encoded LeaseFields for the run's next owner, or nil if it needs none.
func (r *Run) LeaseExtension() (b []byte) {
	if r.version != 0 && !r.HasUnits() { // only an owner that begins the run needs it
		b = binenc.AppendUintField(b, tagRaisedVersion, uint64(r.version))
	}
	if r.extra != nil && r.extra.epochBase != 0 {
		b = binenc.AppendUintField(b, tagEpochBase, r.extra.epochBase)
	}
	return r.appendArrivalsField(r.appendRoundFields(AppendLabelsField(r.AppendHandlerSum(b), r.Labels())))
}

// ParseLeaseFields is the inverse of LeaseExtension.
func ParseLeaseFields(extension []byte) LeaseFields {
	return LeaseFields{
		Labels:        LabelsField(extension),
		RaisedVersion: int(min(binenc.UintField(extension, tagRaisedVersion), math.MaxInt32)),
		EpochBase:     binenc.UintField(extension, tagEpochBase),
		Round:         binenc.UintField(extension, tagRound),
		FirstRound:    ParseFirstRound(extension),
		StatusNumber:  binenc.UintField(extension, tagStatusNumber),

		EarlierRequests: requestsField(extension, tagEarlierRequests),
		KeySum:          binenc.UintField(extension, tagKeySum),
		HandlerSum:      binenc.UintField(extension, tagHandlerSum),
		Arrivals:        string(arrivalsField(extension)),
	}
}

// extension returns the extension of the run's snapshot, or nil if no field of it is set.
func (r *Run) extension() (b []byte) {
	if r.version != 0 {
		b = binenc.AppendUintField(b, tagRaisedVersion, uint64(r.version))
	}
	if r.extra != nil && r.extra.epochBase != 0 {
		b = binenc.AppendUintField(b, tagEpochBase, r.extra.epochBase)
	}
	if r.awaitedBy != 0 {
		waiters := binary.AppendUvarint(nil, r.awaitedBy)
		if r.extra != nil {
			for _, number := range r.extra.alsoAwaitedBy {
				waiters = binary.AppendUvarint(waiters, number)
			}
		}
		b = binenc.AppendField(b, tagAwaitedBy, waiters)
	}

	if r.marksKeys {
		b = binenc.AppendUintField(b, tagMarksKeys, 1)
	}
	if r.handlerSum != 0 {
		b = binenc.AppendUintField(b, tagHandlerSum, r.handlerSum)
	}
	b = appendSums(b, tagValueSums, r.valueSums)

	var forks []byte
	for _, id := range r.Forks() {
		forks = binenc.AppendBytes(forks, id)
	}
	if forks != nil {
		b = binenc.AppendField(b, tagForks, forks)
	}
	return r.appendArrivalsField(r.appendTalk(AppendLabelsField(b, r.Labels())))
}

func (r *Run) restoreExtension(extension []byte) {
	r.restoreTalk(extension)
	fields := ParseLeaseFields(extension)
	r.version = uint32(fields.RaisedVersion)
	r.marksKeys, r.handlerSum = binenc.UintField(extension, tagMarksKeys) != 0, fields.HandlerSum
	r.SetLabels(fields.Labels)
	r.valueSums = sumsField(extension, tagValueSums)
	if fields.EpochBase != 0 {
		r.ensureExtra().epochBase = fields.EpochBase
	}

	waiters, _ := binenc.Field(extension, tagAwaitedBy)
	for x := binenc.NewReader(waiters); len(x.Rest()) > 0; {
		r.AddWaiter(x.Uvarint())
	}

	forks, _ := binenc.Field(extension, tagForks)
	for x := binenc.NewReader(forks); len(x.Rest()) > 0; {
		r.AddFork(x.Text())
	}
}
