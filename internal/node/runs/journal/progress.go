package journal

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
)

// The progress of a step is a Value record, which older releases read and ignore. Only the record with the highest
// number counts, wherever it stands. So a fold can drop the others, and keep that one out of the object store.

// progressPrefix begins the name of such a record. Steps are named, since an Adopted record changes their numbers.
const progressPrefix = "progress of "

// MaxFoldedProgress is how many bytes of its steps' progress a fold keeps out of the object store.
const MaxFoldedProgress = 256 << 10

// Progress is the last value that the attempts of a step have reported.
type Progress struct {
	Number uint64 // counts the step's records, from 1
	Losses uint32 // how many nodes the step had lost before the attempt that has reported the value
	Value  string // empty once the step is OK
}

func progressName(plan uint32, step, kind string) string {
	return progressPrefix + strconv.FormatUint(uint64(plan), 10) + "/" + step + "/" + kind
}

// Record returns the record of the progress of a step.
func (p Progress) Record(plan uint32, step, kind string) Record {
	input := binary.AppendUvarint(binary.AppendUvarint(nil, p.Number), uint64(p.Losses))
	return Record{Kind: Value, Name: progressName(plan, step, kind), Input: append(input, p.Value...)}
}

// parseProgress returns the progress in the Input of a record, or zero if that is malformed.
func parseProgress(input []byte) Progress {
	r := binenc.NewReader(input)
	p := Progress{Number: r.Uvarint(), Losses: r.Uint32(), Value: string(r.Rest())}
	if r.Bad() {
		return Progress{}
	}
	return p
}

// Size returns how many bytes the progress of a step takes at most in a folded journal.
func (p Progress) Size(step, kind string) int {
	const overhead = 48 // the rest of the record's name, and all numbers
	if p.Value == "" {
		return 0
	}
	return overhead + len(step) + len(kind) + len(p.Value)
}

// IsProgress reports whether a record has the progress of a step.
func (r *Record) IsProgress() bool {
	return r.Kind == Value && strings.HasPrefix(r.Name, progressPrefix)
}

// latestProgress has the Input of the latest record of each step, by the record's name.
type latestProgress map[string][]byte

func (l *latestProgress) add(r *Record) {
	if *l == nil {
		*l = latestProgress{}
	}

	known, _ := binary.Uvarint((*l)[r.Name])
	if number, _ := binary.Uvarint(r.Input); number > known {
		(*l)[r.Name] = r.Input
	}
}

// HasProgress reports whether any step has reported progress.
func (h *History) HasProgress() bool { return h != nil && len(h.progress) > 0 }

// Progress returns the progress of a step. It is zero if the step has reported none.
func (h *History) Progress(plan uint32, step, kind string) Progress {
	return parseProgress(h.progress[progressName(plan, step, kind)])
}

// CutProgress returns a journal without its records of progress, and a unit with those that still count, or nil.
// Bundles and references stay as they are.
func CutProgress(units [][]byte) (rest [][]byte, latest []byte) {
	var all latestProgress
	var lastAt int64
	var u Unit
	for _, unit := range units {
		if isBundle(unit) || !bytes.Contains(unit, []byte(progressPrefix)) {
			rest = append(rest, unit)
			continue
		}
		at, records, err := Parse(unit)
		if err != nil || !slices.ContainsFunc(records, func(r Record) bool { return r.IsProgress() }) {
			rest = append(rest, unit)
			continue
		}

		for i := range records {
			if r := &records[i]; r.IsProgress() {
				all.add(r)
			} else {
				u.Add(r)
			}
		}
		if lastAt = at; !u.Empty() {
			rest = append(rest, u.Bytes(at))
		}
	}

	for _, name := range slices.Sorted(maps.Keys(all)) {
		if parseProgress(all[name]).Value != "" { // otherwise the step is OK
			u.Add(&Record{Kind: Value, Name: name, Input: all[name]})
		}
	}
	if u.Empty() {
		return rest, nil
	}
	return rest, u.Bytes(lastAt)
}
