package runlog

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/base/binenc"
)

// Attempt names one attempt of a step, or of its undo, at the node that it was sent to.
type Attempt struct {
	Run    string // the run's ID
	Key    string // the command's key, after the run's ID
	Number uint32 // within its plan
	Life   uint64 // of the node
}

// Deposit is the outcome of an attempt, which its node hands to the ledger because it cannot keep it. An
// outcome that is too large for one operation has several parts, numbered from 0.
type Deposit struct {
	Attempt
	Part   uint8
	Report []byte
}

// AppendDeposit appends a deposit to a list. A question for an outcome is a deposit without a report.
func AppendDeposit(b []byte, d *Deposit) []byte {
	b = binenc.AppendBytes(binenc.AppendBytes(b, d.Run), d.Key)
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(d.Number)), d.Life)
	return binenc.AppendBytes(append(b, d.Part), d.Report)
}

// ParseDeposits parses a list of deposits. Their reports point into b.
func ParseDeposits(b []byte) (all []Deposit, ok bool) {
	r := binenc.NewReader(b)
	for len(r.Rest()) > 0 {
		a := Attempt{Run: r.Text(), Key: r.Text(), Number: r.Uint32(), Life: r.Uvarint()}
		all = append(all, Deposit{Attempt: a, Part: r.Byte(), Report: r.Bytes()})
	}
	return all, r.End()
}
