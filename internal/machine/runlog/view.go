package runlog

import (
	"cmp"
	"encoding/binary"
	"strings"

	"github.com/distgear/distgear/internal/base/binenc"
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

	Labels string // they travel in the ViewExtension

	Key, Limit string // likewise: see AppendLimitsView
	Paused     string // likewise: see AppendPauseView

	Untaken []Signal // of an ended run; they travel beside the encoded view: see Run.AppendUntaken

	// These travel in the same way: see ReadTalk.
	Round, StatusNumber uint64
	Status              []byte
	EarlierRequests     Requests
	HandlerSum          uint64
	ViewKeys
}

// ParkedReason returns why a run is parked, given the reason that its task has. An owner that parks a run always gives
// one. The ledger stores none when it parks a run itself, which it does only for taskqueue.CauseTooManyLosses.
func ParkedReason(stored string) string {
	return cmp.Or(stored, "each node that owned it was lost before the run made progress, so its handler may be what ends them: "+
		"look into the logs of those nodes, remove the cause, and adopt the run")
}

// EffectsStand begins the reason of a run that is parked because it has failed with steps that were not undone.
const EffectsStand = "the run has failed, and nothing has undone its steps"

// EndedForFork begins the reason of a parked run that was terminated just before its fork was to be raised.
const EndedForFork = "it has handed its steps over to its fork "

// OutlastsAdoption reports whether the reason why a run is parked is one that only another program can remove: the
// handler has returned before a recorded plan, or a value does not fit its type. An adoption may refuse such a signal.
func OutlastsAdoption(reason string) bool {
	reason, _, _ = strings.Cut(reason, "\n")
	if before, _, ok := strings.Cut(reason, ", and this handler returned without coming to it"); ok {
		return strings.Contains(before, ` has a plan "`)
	}
	return strings.Contains(reason, "does not fit its type") && !strings.HasPrefix(reason, "the signal ")
}

// Owner describes a former owner of a run.
type Owner struct {
	Node         string // empty: no longer known
	Began, Ended int64
	Lost         bool   // its session was lost, or silent for too long
	Text         string // why it released the run; if Lost, the name that its node had
}

// AppendView appends a view.
func AppendView(b []byte, v *View) []byte {
	b = append(b, byte(v.State), byte(v.Outcome))
	b = binary.AppendUvarint(b, uint64(max(v.Started, 0)))
	b = binary.AppendUvarint(b, uint64(max(v.Since, 0)))
	b = binenc.AppendBytes(b, v.Kind)
	b = binenc.AppendBytes(b, v.Node)
	b = binenc.AppendBytes(b, v.Reason)

	b = binary.AppendUvarint(b, uint64(len(v.Waits)))
	for _, name := range v.Waits {
		b = binenc.AppendBytes(b, name)
	}

	b = binenc.AppendBytes(b, v.Input)
	b = binenc.AppendBytes(b, v.Summary)
	b = binenc.AppendBytes(b, v.Journal)
	b = binary.AppendUvarint(b, uint64(max(v.Now, 0)))
	b = binary.AppendUvarint(b, uint64(v.Epoch))

	b = binary.AppendUvarint(b, uint64(len(v.Owners)))
	for i := range v.Owners {
		o := &v.Owners[i]
		b = binenc.AppendBytes(b, o.Node)
		b = binary.AppendUvarint(b, uint64(max(o.Began, 0)))
		b = binary.AppendUvarint(b, uint64(max(o.Ended, 0)))
		b = binenc.AppendBool(b, o.Lost)
		b = binenc.AppendBytes(b, o.Text)
	}

	b = binenc.AppendBytes(b, v.Report)
	return appendNotes(b, v.Notes)
}

// ParseView decodes a view. Its byte slices point into b.
func ParseView(b []byte) (v View, err error) {
	r := binenc.NewReader(b)
	v.State, v.Outcome = taskqueue.State(r.Byte()), taskqueue.Outcome(r.Byte())
	v.Started, v.Since = r.Int(), r.Int()
	v.Kind, v.Node, v.Reason = r.Text(), r.Text(), r.Text()
	for n := r.Count(1); n > 0; n-- {
		v.Waits = append(v.Waits, r.Text())
	}

	v.Input, v.Summary, v.Journal = r.Bytes(), r.Bytes(), unitsFromHub(r.Bytes())
	v.Now, v.Epoch = r.Int(), r.Uint32()
	for n := r.Count(5); n > 0; n-- {
		v.Owners = append(v.Owners, Owner{Node: r.Text(), Began: r.Int(), Ended: r.Int(), Lost: r.Bool(), Text: r.Text()})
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
func ValidJournal(b []byte) bool {
	_, err := Units(b)
	return err == nil
}

// Units splits a journal into its units.
func Units(b []byte) (units [][]byte, err error) {
	for r := binenc.NewReader(b); len(r.Rest()) > 0; {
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
