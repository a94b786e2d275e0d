package runlog

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// How long a run is kept after its end unless its event says otherwise, in ms.
const (
	DefaultRetain       = 86_400_000
	DefaultRetainFailed = 7 * 86_400_000
)

// Retention says how long the ended runs of an event are kept, in ms.
type Retention struct {
	Kind   string
	OK     int64 // 0: DefaultRetain
	Failed int64 // for all other outcomes; 0: DefaultRetainFailed, or OK if that is longer, but the ledger keeps failures for ever
}

// For returns how long a run with an outcome is kept, in ms.
func (r Retention) For(outcome taskqueue.Outcome) int64 {
	switch {
	case outcome == taskqueue.OK && r.OK != 0:
		return r.OK
	case outcome == taskqueue.OK:
		return DefaultRetain
	case r.Failed != 0:
		return r.Failed
	}
	return max(DefaultRetainFailed, r.OK)
}

// AppendRetention appends a retention to a list.
func AppendRetention(b []byte, r Retention) []byte {
	b = binenc.AppendBytes(b, r.Kind)
	return binary.AppendUvarint(binary.AppendUvarint(b, uint64(r.OK)), uint64(r.Failed))
}

// ParseRetentions parses a list of retentions.
func ParseRetentions(b []byte) (all []Retention, ok bool) {
	r := binenc.NewReader(b)
	for len(r.Rest()) > 0 {
		all = append(all, Retention{Kind: r.Text(), OK: int64(r.Uint(taskqueue.MaxTime)), Failed: int64(r.Uint(taskqueue.MaxTime))})
	}
	return all, r.End()
}
