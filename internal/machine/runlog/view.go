package runlog

import (
	"encoding/binary"

	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/taskqueue"
)

// View describes a run for inspection. Times are the ledger's, in ms.
type View struct {
	Kind    string // the event
	State   taskqueue.State
	Outcome taskqueue.Outcome // of an ended run
	Now     int64
	Started int64
	Since   int64  // when the run entered State; if delayed, when the delay ends
	Node    string // the owner; empty: none
	Reason  string // why the run is parked, or why an operator ended it
	Waits   []string
	Input   []byte  // if its journal is kept
	Summary []byte  // of an ended run
	Journal []byte  // see Run.Units
	Epoch   uint32  // of its last owner
	Report  []byte  // of an ended run without a summary
	Owners  []Owner // the latest former owners that were lost or could not continue
	Notes   []Note
}

// Owner describes a former owner of a run.
type Owner struct {
	Node         string // empty: no longer known
	Began, Ended int64
	Lost         bool   // its session was lost, or silent for too long
	Text         string // unless Lost, why it released the run
}

// AppendView appends a view.
func AppendView(b []byte, v *View) []byte {
	b = append(b, byte(v.State), byte(v.Outcome))
	b = binary.AppendUvarint(b, uint64(max(v.Started, 0)))
	b = binary.AppendUvarint(b, uint64(max(v.Since, 0)))
	b = machine.AppendBytes(b, v.Kind)
	b = machine.AppendBytes(b, v.Node)
	b = machine.AppendBytes(b, v.Reason)

	b = binary.AppendUvarint(b, uint64(len(v.Waits)))
	for _, name := range v.Waits {
		b = machine.AppendBytes(b, name)
	}

	b = machine.AppendBytes(b, v.Input)
	b = machine.AppendBytes(b, v.Summary)
	b = machine.AppendBytes(b, v.Journal)
	b = binary.AppendUvarint(b, uint64(max(v.Now, 0)))
	b = binary.AppendUvarint(b, uint64(v.Epoch))

	b = binary.AppendUvarint(b, uint64(len(v.Owners)))
	for i := range v.Owners {
		o := &v.Owners[i]
		b = machine.AppendBytes(b, o.Node)
		b = binary.AppendUvarint(b, uint64(max(o.Began, 0)))
		b = binary.AppendUvarint(b, uint64(max(o.Ended, 0)))
		b = machine.AppendBool(b, o.Lost)
		b = machine.AppendBytes(b, o.Text)
	}

	b = machine.AppendBytes(b, v.Report)
	return appendNotes(b, v.Notes)
}

// ParseView decodes a view. Its byte slices point into b.
func ParseView(b []byte) (v View, err error) {
	r := machine.PackRead(b)
	v.State, v.Outcome = taskqueue.State(r.Byte()), taskqueue.Outcome(r.Byte())
	v.Started, v.Since = r.Int(), r.Int()
	v.Kind, v.Node, v.Reason = string(r.Bytes()), string(r.Bytes()), string(r.Bytes())
	for n := r.Count(1); n > 0; n-- {
		v.Waits = append(v.Waits, string(r.Bytes()))
	}

	v.Input, v.Summary, v.Journal = r.Bytes(), r.Bytes(), r.Bytes()
	v.Now, v.Epoch = r.Int(), uint32(r.Uint(1<<32-1))
	for n := r.Count(5); n > 0; n-- {
		v.Owners = append(v.Owners, Owner{Node: string(r.Bytes()), Began: r.Int(), Ended: r.Int(), Lost: r.Bool(), Text: string(r.Bytes())})
	}
	v.Report = r.Bytes()
	v.Notes = readNotes(&r)

	if v.State < taskqueue.Delayed || v.State > taskqueue.Ended || v.Outcome > taskqueue.NeverRan {
		r.Fail()
	}
	if !r.End() {
		return View{}, machine.ErrMalformed
	}
	return v, nil
}

// ValidJournal reports whether Units can split b.
func Whole(b []byte) bool {
	_, err := Units(b)
	return err == nil
}

// Units splits a journal into its units.
func Units(b []byte) (units [][]byte, err error) {
	for r := machine.PackRead(b); len(r.Rest()) > 0; {
		u := r.Bytes()
		if r.Bad() {
			return nil, machine.ErrMalformed
		}
		units = append(units, u)
	}
	return units, nil
}

// Reporter returns the name of the node with which a run's report begins, or "" if there is none.
func Reporter(report string) string {
	n, k := binary.Uvarint([]byte(report[:min(len(report), binary.MaxVarintLen64)]))
	if k <= 0 || n > uint64(len(report)-k) {
		return ""
	}
	return report[k : k+int(n)]
}
