package runlog

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// This file has what keeps the IDs of a run, of its signals and of its requests for approval from standing for two
// things. The ledger sets these fields from proto.LevelStrict on.

// The tags of this file, in the extensions of a run, a lease, a view, an entry and a raise.
const (
	tagKeySum = 90 + iota
	tagMarksKeys
	tagRequests
	tagEarlierRequests
	tagRaisingSignalSums
	tagHandlerSum
	tagValueSums
)

// SetValueSums records the Raising.ValueSums of a new run.
func (r *Run) SetValueSums(sums taskqueue.Sums) { r.valueSums = sums }

// ValueSums returns what SetValueSums has recorded, unless the run was encrypted anew since.
func (r *Run) ValueSums() taskqueue.Sums { return r.valueSums }

func appendSums(extension []byte, tag uint64, sums taskqueue.Sums) []byte {
	if sums == "" {
		return extension
	}
	return binenc.AppendField(extension, tag, string(sums))
}

func sumsField(extension []byte, tag uint64) taskqueue.Sums {
	if sums, _ := binenc.Field(extension, tag); taskqueue.Sums(sums).IsValid() {
		return taskqueue.Sums(sums)
	}
	return ""
}

// MarkKeys records that the idempotency keys of a new run are to have a checksum of the work.
func (r *Run) MarkKeys() { r.marksKeys, r.handlerSum = true, 0 }

// MarksKeys reports whether MarkKeys was called.
func (r *Run) MarksKeys() bool { return r.marksKeys }

// noHandlerSum is how a run records that the key of its handler is its ID alone.
const noHandlerSum = 1

// NeedsHandlerSum reports whether SetHandlerSum has yet to be called.
func (r *Run) NeedsHandlerSum() bool { return r.marksKeys && r.handlerSum == 0 }

// SetHandlerSum records the checksum in the idempotency key of the run's handler; 0: it has none. Unlike Sum, it
// stays when the input is encrypted anew.
func (r *Run) SetHandlerSum(sum uint64) { r.handlerSum = max(sum, noHandlerSum) }

// AppendHandlerSum appends that checksum to the extension of a lease or a view, if there is one.
func (r *Run) AppendHandlerSum(extension []byte) []byte {
	if r.handlerSum <= noHandlerSum {
		return extension
	}
	return binenc.AppendUintField(extension, tagHandlerSum, r.handlerSum)
}

// AppendKeySum appends LeaseFields.KeySum to the extension of a lease.
func AppendKeySum(extension []byte, sum uint64) []byte {
	return binenc.AppendUintField(extension, tagKeySum, sum)
}

// Requests counts how often a run has asked for an approval under each name. It lists hashes of the names with their
// counts, the latest last. The journal cannot count them, because each round begins a new one.
//
// A run that lives for ever may give each request a new name, so Bounded drops the oldest. An element for the empty
// name keeps the highest dropped count, from which all names that are not listed count on. So no number comes twice.
type Requests string

// maxRequestNames is how many names a bounded Requests has.
const maxRequestNames = 4096

// requestSize is the size of one element of Requests, in bytes: a hash and a count.
const requestSize = 8 + 4

// Count returns the number after which the next request under a name comes.
func (all Requests) Count(name string) int {
	at := all.find(name)
	if at < 0 {
		at = all.find("")
	}
	if at < 0 {
		return 0
	}
	return all.countAt(at)
}

func (all Requests) countAt(at int) int {
	return int(binary.LittleEndian.Uint32([]byte(all[at+8 : at+requestSize])))
}

// With returns the list with another count for a name.
func (all Requests) With(name string, count int) Requests {
	if at := all.find(name); at >= 0 {
		all = all[:at] + all[at+requestSize:]
	}
	return Requests(binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint64([]byte(all), InputSum(name, nil)), uint32(count)))
}

// Bounded returns the list as a later round gets it. Within a round no name may be dropped, or its numbers would jump.
func (all Requests) Bounded() Requests {
	excess := len(all) - maxRequestNames*requestSize
	if excess <= 0 {
		return all
	}

	highest := all.Count("")
	for at := 0; at < excess; at += requestSize {
		highest = max(highest, all.countAt(at))
	}
	return all[excess:].With("", highest)
}

// find returns the offset of a name's element, or -1.
func (all Requests) find(name string) int {
	hash := Requests(binary.LittleEndian.AppendUint64(nil, InputSum(name, nil)))
	for at := 0; at+requestSize <= len(all); at += requestSize {
		if all[at:at+8] == hash {
			return at
		}
	}
	return -1
}

// SetRequests records the requests of the run so far, which the next round counts on from.
func (r *Run) SetRequests(all Requests) { r.ensureTalk().requests = all }

// Requests returns what SetRequests or InheritRequests has recorded.
func (r *Run) Requests() Requests { return r.readTalk().requests }

// InheritRequests makes a new run count on from the requests of an earlier run with its ID.
func (r *Run) InheritRequests(all Requests) {
	t := r.ensureTalk()
	t.requests, t.earlierRequests = all, all
}

func appendRequests(extension []byte, tag uint64, all Requests) []byte {
	if all == "" {
		return extension
	}
	return binenc.AppendField(extension, tag, string(all))
}

func requestsField(extension []byte, tag uint64) Requests {
	all, _ := binenc.Field(extension, tag)
	return Requests(all)
}
