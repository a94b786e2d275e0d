package wire

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
)

// MaxProgress is the size limit of the encoded value of a Progress, in bytes.
const MaxProgress = 16 << 10

// Progress is what an attempt has reported of itself. The zero value means nothing.
type Progress struct {
	Value       string // a payload, from which the next attempt can go on; empty: none
	Done, Total int64  // units of work, if Counted is set
	Counted     bool
}

// These slots mark reports that older endpoints ignore, as they do traceSlot.
const (
	progressSlot = directSlot - 1 // the progress of a command that runs
	resumeSlot   = directSlot - 2 // Command.Resumed of the command after it
)

// TProgress is the type of a frame of AppendProgress after parsing. Input is the value.
const TProgress Type = 0xc0

// AppendProgress appends the value that the command in a slot has reported.
func AppendProgress(b []byte, slot uint32, gen uint64, value string) []byte {
	payload := append(binary.AppendUvarint(nil, uint64(slot)), value...)
	return AppendReport(b, progressSlot, gen, &Report{Payload: payload})
}

// convertProgress turns a report for progressSlot into the frame that it stands for. A malformed one stays a
// report, which matches no slot.
func convertProgress(f *Frame) {
	r := binenc.NewLenientReader(f.Report.Payload)
	if slot := r.Uint32(); !r.Bad() && len(r.Rest()) <= MaxProgress {
		*f = Frame{Type: TProgress, Slot: slot, Gen: f.Gen, Input: r.Rest()}
	}
}

// appendResumed appends the frame that precedes a command with Resumed, and precedes its trace context too.
func appendResumed(b []byte, value string) []byte {
	return AppendReport(b, resumeSlot, 0, &Report{Payload: []byte(value)})
}

// countPrefix begins the element of a report's error chain that carries Done and Total.
const countPrefix = "distgear progress:"

// WithProgress returns a report with the last progress of its attempt. Only a failure takes the value, since no
// attempt follows a success. WithProgress does not change the error of rep.
//
// The value is the last element of the error's chain, and a flag says so. A node passes the chains of
// errors on to its own callers but not their flags, so no command inherits the value of one that it has called.
func WithProgress(rep Report, p Progress) Report {
	withValue := p.Value != "" && rep.Outcome != OK && (rep.Error == nil || rep.Error.Flags&HasProgress == 0)
	if !withValue && !p.Counted {
		return rep
	}

	var e Error
	if rep.Error != nil {
		e = *rep.Error
	}
	e.Chain = slices.Clip(e.Chain)
	if p.Counted {
		e.Chain = append(e.Chain, fmt.Sprintf("%s%d/%d", countPrefix, max(p.Done, 0), max(p.Total, 0)))
	}
	if withValue {
		e.Chain, e.Flags = append(e.Chain, p.Value), e.Flags|HasProgress
	}

	rep.Error = &e
	return rep
}

// TakeProgress removes and returns what WithProgress has added to a report. It replaces the error of rep, which
// others may share.
func TakeProgress(rep *Report) (p Progress) {
	if rep.Error == nil || len(rep.Error.Chain) == 0 {
		return p
	}

	chain := rep.Error.Chain
	if rep.Error.Flags&HasProgress != 0 {
		p.Value, chain = chain[len(chain)-1], chain[:len(chain)-1]
	}
	if len(chain) > 0 {
		if text, ok := strings.CutPrefix(chain[len(chain)-1], countPrefix); ok {
			if _, err := fmt.Sscanf(text, "%d/%d", &p.Done, &p.Total); err == nil {
				p.Counted, chain = true, chain[:len(chain)-1]
			}
		}
	}
	if len(chain) == len(rep.Error.Chain) {
		return Progress{}
	}

	e := *rep.Error
	e.Chain, e.Flags = slices.Clip(chain), e.Flags&^HasProgress
	if rep.Error = &e; rep.Outcome == OK || e.Message == "" && e.Flags == 0 && len(chain) == 0 {
		rep.Error = nil // WithProgress has made it
	}
	return p
}
