package runs

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/cluster"
	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/internal/node/runs/plan"
	"github.com/distgear/distgear/record"
)

// ledgerClock is how far the ledger's clock is behind this node's. Fractions of a second are taken
// for network delay and ignored.
type ledgerClock time.Duration

// time converts a time of the ledger, in ms since 1970, to this node's time.
func (c ledgerClock) time(ms int64) time.Time {
	return time.UnixMilli(ms).Add(time.Duration(c).Truncate(time.Second))
}

// timelineFromJournal builds a run's timeline (record.Run.Journal) from its journal, its owners and
// its state in the ledger.
func timelineFromJournal(v *runlog.View, at ledgerClock, units [][]byte) ([]record.Entry, error) {
	t := timelineBuilder{}
	for _, u := range units {
		when, recs, err := journal.Parse(u)
		if err != nil {
			return nil, err
		}
		t.addUnit(time.Unix(0, when), recs)
	}
	if n := len(t.entries); n > 0 && t.entries[n-1].What == record.Finished {
		t.entries = t.entries[:n-1] // the ledger knows more about the end than the owner
	}

	entries := insertOwners(t.entries, v, at, units)
	entries = slices.Insert(entries, 0, record.Entry{At: at.time(v.Started), What: record.Accepted})
	switch v.State {
	case taskqueue.Parked:
		entries = append(entries, record.Entry{At: at.time(v.Since), What: record.SetAside, Text: fullReason(units, v.Reason)})
	case taskqueue.Ended:
		entries = append(entries, record.Entry{
			At:      at.time(v.Since),
			What:    record.Finished,
			Outcome: string(stateFromLedger(v.State, v.Outcome, v.Node != "", "")),
			Text:    v.Reason,
		})
	}
	return entries, nil
}

// fullReason returns the journal's full text of a reason that the ledger may have shortened. If the
// journal lacks it, the shortened reason is made to end with a whole word and "…".
func fullReason(units [][]byte, reason string) string {
	if len(reason) < taskqueue.MinShortened {
		return reason
	}
	if text := journal.FullParkedReason(units, reason); text != "" {
		return text
	}
	if i := strings.LastIndexAny(reason, " \n"); i > 0 && !strings.HasSuffix(reason, "…") {
		return reason[:i] + " …"
	}
	return reason
}

// insertOwners inserts the run's changes of owner into its timeline.
func insertOwners(entries []record.Entry, v *runlog.View, at ledgerClock, units [][]byte) []record.Entry {
	put := func(e record.Entry) {
		i := slices.IndexFunc(entries, func(x record.Entry) bool { return x.At.After(e.At) })
		if i < 0 {
			i = len(entries)
		}
		entries = slices.Insert(entries, i, e)
	}

	if v.State == taskqueue.Leased {
		put(record.Entry{At: at.time(v.Since), What: record.Owned, Node: cluster.NodeName(v.Node), Epoch: uint64(v.Epoch)})
	}
	for i := range v.Owners {
		o := &v.Owners[i]
		node, text := cluster.NodeName(o.Node), o.Text
		if o.Lost { // the ledger forgets the node of a session that has ended
			node, text = cluster.NodeName(cmp.Or(o.Node, o.Text)), "lost"
		}
		put(record.Entry{At: at.time(o.Began), What: record.Owned, Node: node})

		// The last entry of the timeline tells of an owner that has ended or parked the run.
		finished := v.State == taskqueue.Ended && i == len(v.Owners)-1 && o.Ended == v.Since && text == ""
		if !finished && (v.Reason == "" || text != v.Reason) {
			put(record.Entry{
				At:    at.time(o.Ended),
				What:  record.OwnerGone,
				Node:  node,
				Began: at.time(o.Began),
				Text:  fullReason(units, text),
			})
		}
	}
	return entries
}

// timelineBuilder converts the records of a journal into entries of a timeline.
type timelineBuilder struct {
	entries []record.Entry
	plans   []*timelinePlan
}

// timelinePlan is the builder's state of one plan.
type timelinePlan struct {
	shape *journal.Plan
	sent  map[uint32]record.Entry // by the attempt's number
	tries map[[2]string]int       // of a step, and of its undo
}

// addUnit adds the entries for the records of one unit.
func (t *timelineBuilder) addUnit(at time.Time, recs []journal.Record) {
	adopted := map[uint32]bool{} // plans whose remaining records repeat earlier ones
	for i := range recs {
		r := &recs[i]
		e := record.Entry{At: at, Undo: r.Undo}
		switch r.Kind {
		case journal.Planned:
			t.plans = append(t.plans, &timelinePlan{shape: r.Shape, sent: map[uint32]record.Entry{}, tries: map[[2]string]int{}})
			e.What, e.Plan = record.Planned, r.Shape.Name
		case journal.Value:
			if r.Name == journal.MessageValue {
				continue // the next record has the signal
			}
			if r.Name == journal.ParkedValue || r.IsProgress() {
				continue // the reason is shown only while the run is parked, and progress with its step
			}
			if journal.IsRetryState(r.Name) || journal.IsReplayState(r.Name) || r.Name == journal.LocksValue {
				continue
			}
			describeValue(&e, r)
		case journal.Slept:
			e.What, e.Until = record.Slept, time.Unix(0, r.Until)
		case journal.Stopped:
			e.What = record.RunCancel
		case journal.Closed:
			e.What, e.Outcome, e.Text = record.Finished, plan.Outcome(r.Report.Outcome).String(), errorMessage(&r.Report)
		default:
			if int(r.Plan) >= len(t.plans) {
				continue // malformed; journal.Read reports it
			}
			if r.Kind == journal.Adopted {
				// A retry writes this record directly after the plan, only to set the number of the next attempt.
				if i > 0 && recs[i-1].Kind == journal.Planned && recs[i-1].Plan == r.Plan {
					continue
				}
				adopted[r.Plan] = true
			}
			if !t.plans[r.Plan].describe(&e, r, adopted[r.Plan]) {
				continue
			}
		}
		t.entries = append(t.entries, e)
	}
}

// describeValue fills in e for a value that the handler was given.
func describeValue(e *record.Entry, r *journal.Record) {
	e.What, e.Name = record.Valued, r.Name
	if name, ok := strings.CutPrefix(r.Name, journal.SignalValue); ok {
		e.What, e.Name, e.Text = record.Signalled, name, describeApproval(name, r.Input)
	}
	if name, ok := strings.CutPrefix(r.Name, journal.ReplyValue); ok {
		e.What, e.Name = record.Replied, name
	}
	if strings.HasPrefix(r.Name, journal.RaisedValue) {
		e.Name, e.Text = strings.TrimSpace(journal.RaisedValue), string(r.Input)
	}
	if strings.HasPrefix(r.Name, journal.DeadlineValue) {
		if ns, n := binary.Varint(r.Input); n > 0 {
			e.Until = time.Unix(0, ns)
		}
	}
	if strings.HasPrefix(r.Name, journal.NoSignal) || r.Name == journal.VersionValue || r.Name == journal.FailureValue || strings.HasPrefix(r.Name, journal.LabelValue) {
		text, _, _ := strings.Cut(string(r.Input), "\x00")
		e.Text = fault.Clip(text)
	}
}

// describe fills in e for a record of the plan, and reports whether the entry belongs in the
// timeline.
func (p *timelinePlan) describe(e *record.Entry, r *journal.Record, adopted bool) bool {
	e.Plan = p.shape.Name
	switch r.Kind {
	case journal.Adopted:
		p.shape = r.Shape
		e.What = record.Adopted
		return true
	case journal.Cancelled:
		e.What = record.PlanCancel
		if r.Timeout {
			e.Text = "its time was up"
		}
		return true
	case journal.Unwound:
		e.What = record.Unwound
		return true
	case journal.Forked:
		return false
	}

	if int(r.Step) >= len(p.shape.Steps) {
		return false
	}
	e.Step = p.shape.Steps[r.Step].Name
	lane := [2]string{e.Step, ""}
	if r.Undo {
		lane[1] = "undo"
	}

	switch r.Kind {
	case journal.Sent:
		if !adopted {
			p.tries[lane]++
		}
		e.What, e.Node, e.Attempt = record.Sent, cluster.NodeName(r.Node), p.tries[lane]
		p.sent[r.Number] = *e
	case journal.Reported:
		was := p.sent[r.Number]
		e.What, e.Node, e.Attempt, e.Began = record.Reported, was.Node, was.Attempt, was.At
		e.Outcome, e.Text = plan.Outcome(r.Report.Outcome).String(), errorMessage(&r.Report)
	case journal.Repeated:
		p.tries[lane] += int(r.Tally.Tries)
		e.What, e.Text = record.Omitted, fmt.Sprintf("%d failed attempts are not kept", r.Tally.Tries)
	case journal.Ended:
		e.What, e.Outcome, e.Text = record.NotSent, plan.Outcome(r.Report.Outcome).String(), errorMessage(&r.Report)
	case journal.Decided:
		e.What, e.Text, e.Undo = record.Resolved, r.Text, true
		switch plan.Resolution(r.How) {
		case plan.SkipUndo:
			e.How = record.Skip
		case plan.MarkUndone:
			e.How = record.MarkDone
		default:
			e.How = record.Retry
		}
	default: // written by a newer version
		e.What = record.Happening(r.Kind.String())
	}
	return !adopted
}

// describeApproval returns the decision in an approval signal as text, or "" for any other signal.
func describeApproval(name string, value []byte) string {
	var a record.Approval
	if !strings.HasPrefix(name, approvalPrefix) || json.Unmarshal(value, &a) != nil {
		return ""
	}

	said := "refused"
	if a.Approved {
		said = "approved"
	}
	if a.By != "" {
		said += " by " + a.By
	}
	if a.Reason != "" {
		said += ": " + a.Reason
	}
	return fault.Clip(said)
}

func errorMessage(r *journal.Report) string {
	if r.Error == nil {
		return ""
	}
	return fault.Clip(r.Error.Message)
}

// timelineOfEnded builds the timeline of an ended run: from its journal, if that was small enough
// to be kept, and otherwise from its record.
func timelineOfEnded(rec *record.Run, v *runlog.View, at ledgerClock) []record.Entry {
	if units, err := runlog.Units(v.Journal); err == nil && len(units) > 0 {
		if entries, err := timelineFromJournal(v, at, units); err == nil {
			entries[len(entries)-1] = finishedEntry(rec, v)
			return entries
		}
	}
	return timelineFromRecord(rec, v, at)
}

func finishedEntry(rec *record.Run, v *runlog.View) record.Entry {
	return record.Entry{
		At:      rec.Ended,
		What:    record.Finished,
		Node:    rec.Node,
		Epoch:   uint64(v.Epoch),
		Outcome: string(rec.State),
		Text:    rec.Error,
	}
}

// timelineFromRecord reconstructs the timeline of an ended run from the attempts in its record.
func timelineFromRecord(rec *record.Run, v *runlog.View, at ledgerClock) []record.Entry {
	var entries []record.Entry
	for i := range rec.Plans {
		p := &rec.Plans[i]
		var attempts []record.Entry
		for k := range p.Steps {
			s := &p.Steps[k]
			for _, a := range s.Attempts {
				e := record.Entry{At: a.Sent, What: record.Sent, Plan: p.Name, Step: s.Name, Undo: a.Undo, Attempt: a.Number, Node: a.Node}
				attempts = append(attempts, e)
				if !a.Ended.IsZero() {
					e.At, e.What, e.Began, e.Outcome, e.Text = a.Ended, record.Reported, a.Sent, a.Outcome, a.Error
					attempts = append(attempts, e)
				}
			}
		}

		slices.SortStableFunc(attempts, compareEntries)
		began := rec.Started
		if len(attempts) > 0 {
			began = attempts[0].At
		}
		entries = append(append(entries, record.Entry{At: began, What: record.Planned, Plan: p.Name}), attempts...)
	}

	slices.SortStableFunc(entries, compareEntries) // an unwound plan ends after those that follow it
	entries = insertOwners(entries, v, at, nil)
	entries = slices.Insert(entries, 0, record.Entry{At: rec.Started, What: record.Accepted})
	return append(entries, finishedEntry(rec, v))
}

// compareEntries orders entries by time. An entry that follows from a report has the report's time
// and comes after it.
func compareEntries(a, b record.Entry) int {
	first := []record.Happening{record.Sent, record.Planned, record.Reported} // in reverse order
	return cmp.Or(a.At.Compare(b.At), slices.Index(first, b.What)-slices.Index(first, a.What))
}

// addUntaken adds the signals that an ended run has not taken to its record and its timeline.
func addUntaken(rec *record.Run, signals []runlog.Signal) {
	for _, s := range signals {
		untaken := record.Signal{Name: s.Name, Value: codec.Show(s.Value, maxDisplayedValueBytes)}
		if strings.HasPrefix(s.Name, approvalPrefix) && json.Valid(s.Value) { // a decision has no codec's prefix
			untaken.Value = s.Value
		}
		rec.Untaken = append(rec.Untaken, untaken)

		e := record.Entry{At: rec.Ended, What: record.Untaken, Name: s.Name, Text: fault.Clip(string(untaken.Value))}
		rec.Journal = slices.Insert(rec.Journal, max(len(rec.Journal)-1, 0), e)
	}
}

// noteClockLag is about how far the ledger's time of an event may be behind the owner's time of the
// same event.
const noteClockLag = 10 * time.Millisecond

// insertNotes inserts the hub's notes about a run into its timeline.
func insertNotes(entries []record.Entry, notes []runlog.Note, at ledgerClock) []record.Entry {
	for i := range notes {
		n := &notes[i]
		e := record.Entry{
			At:   at.time(n.At),
			What: record.Operated,
			Name: n.Verb,
			Text: n.Text,
			By:   n.By,
			Node: cluster.NodeName(n.Node),
		}
		if n.Verb == string(record.BeginStuck) {
			e.What, e.Name, e.Step, e.Text = record.BeginStuck, "", n.Text, ""
		}

		last := e.At
		follows := e.What == record.BeginStuck || n.Verb == "fork" || n.HandsOver() // follows an entry timed by the owner's clock
		if follows {
			last = last.Add(noteClockLag)
		}

		k := len(entries)
		for k > 0 && (entries[k-1].At.After(last) || !follows && entries[k-1].What == record.Finished && !entries[k-1].At.Before(e.At)) {
			k--
		}
		entries = slices.Insert(entries, max(k, min(1, len(entries))), e) // Accepted stays first
	}
	return entries
}
