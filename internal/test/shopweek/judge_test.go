package shopweek

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
)

const (
	maxStaleRuns = 2 // of the schedule, for one outage of its handlers
	maxStories   = 4 // faulty orders and tasks whose entries, journals and log are shown
	maxReports   = 40

	clock = "15:04:05.000"
)

// A verdict collects what the judge has found.
type verdict struct {
	runs, broken int            // orders and scheduled runs; those that have failed unplanned or were parked
	faulty       int            // orders, tasks and scheduled runs with any fault
	signals      map[string]int // by what became of them

	families map[string][]record.Run // by the ID of each order that has a run
}

// judge compares the book with the records and with what the customers saw. All their goroutines
// have ended.
func (w *week) judge() {
	v := &verdict{signals: map[string]int{}, families: map[string][]record.Run{}}
	for _, p := range w.purchases {
		w.report(v, p.ID, append(w.judgeOrder(v, p), w.judgeTransaction(p)...))
	}
	for _, c := range w.chores {
		w.report(v, c.ID, append(w.judgeTask(c), w.judgeParts(c)...))
	}
	w.judgeSchedule(v)
	w.judgeStockroom()
	w.judgeSearch(v)
	w.judgeBank()
	w.judgePatrols(v)
	w.judgePrices(v)
	w.judgeBaskets(v)
	w.judgeImports(v)
	for hub := range w.size.hubs {
		w.judgeDisk(hub)
	}

	// A week in which nearly everything is refused would pass every other check.
	acceptedOrders := len(slices.DeleteFunc(slices.Clone(w.purchases), func(p *purchase) bool { return p.answer != accepted }))
	acceptedTasks := len(slices.DeleteFunc(slices.Clone(w.chores), func(c *chore) bool { return c.answer != accepted }))
	if acceptedOrders < len(w.purchases)/2 || acceptedTasks == 0 {
		w.t.Error("too little was accepted to judge the week")
	}

	w.t.Logf("%d deploys; accepted: %d of %d orders, %d of %d tasks; refusals: %v; signals: %v",
		w.deploys, acceptedOrders, len(w.purchases), acceptedTasks, len(w.chores), w.refusals, v.signals)
	w.t.Logf("runs that failed or were parked because of deploys: %d of %d", v.broken, v.runs)
	if v.faulty > 0 {
		w.t.Errorf("%d orders, tasks and scheduled runs have faults", v.faulty)
	}
	if w.t.Failed() {
		w.t.Logf("the acts of the scenario:\n%s", w.logLines("process=scenario"))
	}
}

func (w *week) judgeOrder(v *verdict, p *purchase) (faults []string) {
	entries := w.book.page(p.ID)
	rec, err := w.findRun(record.RunID(p.ID))
	switch {
	case p.answer != accepted && errors.Is(err, distgear.ErrNoRun) && len(entries) == 0:
		return nil
	case p.answer == refused:
		return []string{fmt.Sprintf("it was refused, but has %d entries in the book and the record %q, %v", len(entries), rec.State, err)}
	case err != nil:
		return append(judgeEffects(p.order, entries), fmt.Sprint("its run cannot be found: ", err))
	}

	v.runs++
	v.families[p.ID] = w.family(p.ID)
	faults, broken := judgeEnd(p.order, rec, v.families[p.ID])
	if broken {
		v.broken++
	}
	if broken || !rec.State.Final() {
		return append(faults, judgeRepetitions(entries)...)
	}

	judge := judgeEffects
	if p.BrokenAt != "" {
		judge = judgeRetried
	}
	return slices.Concat(faults, judgeReceipt(p, entries), judge(p.order, entries), judgeSignals(v, p, rec, entries))
}

// fails reports whether the scenario makes an order fail.
func (o order) fails() bool { return o.FailsAt != "" || o.Returned }

// judgeEnd checks that an order has ended as its input says, and that its children have ended too. The
// order is broken if it has ended in another way, or if a run of its family was ever parked.
func judgeEnd(o order, rec record.Run, family []record.Run) (faults []string, broken bool) {
	for _, r := range family {
		if wasParked(r) {
			faults, broken = append(faults, fmt.Sprintf("run %s was parked: %s", r.ID, r.Error)), true
		} else if !r.State.Final() {
			faults = append(faults, fmt.Sprintf("run %s has not ended: it is %s", r.ID, r.State))
		}
	}

	switch {
	case !rec.State.Final():
	case o.fails() && (rec.State != record.RolledBack || !strings.Contains(rec.Error, plannedFailure)):
		return append(faults, fmt.Sprintf("it is %s, want rolled back for its planned failure: %s", rec.State, rec.Error)), true
	case !o.fails() && rec.State != record.OK:
		return append(faults, fmt.Sprintf("it is %s, want ok: %s", rec.State, rec.Error)), true
	}
	return faults, broken
}

// judgeReceipt checks that the customer of an ended order has its result.
func judgeReceipt(p *purchase, entries page) []string {
	want := receipt{Rejected: p.Rejected}
	if confirmations := entries.with(confirm, done); len(confirmations) > 0 {
		want.Number = confirmations[0].number
	}

	if p.answer == accepted && (!p.ended || (p.err != nil) != p.fails() || p.err == nil && p.receipt != want) {
		return []string{fmt.Sprintf("it has ended with %+v, but its customer has %+v, %v", want, p.receipt, p.err)}
	}
	return nil
}

func wasParked(r record.Run) bool {
	return r.State == record.Parked || slices.ContainsFunc(r.Journal, func(e record.Entry) bool { return e.What == record.SetAside })
}

// family returns the records of a run and of those descendants that have had effects and are still kept.
func (w *week) family(id string) (records []record.Run) {
	ids := map[record.RunID]bool{record.RunID(id): true}
	for _, e := range w.book.page(id) {
		if e.Run != "" {
			ids[e.Run] = true
		}
	}

	for _, id := range slices.Sorted(maps.Keys(ids)) {
		if rec, err := w.findRun(id); err == nil {
			records = append(records, rec)
		}
	}
	return records
}

// plannedEffects returns the effects that an order must have, in their order, whether or not they are
// undone later.
func plannedEffects(o order) (effects []effect) {
	for _, step := range []struct {
		what effect
		has  bool
	}{
		{takeNotes, o.Cart}, {reserve, true}, {charge, true}, {post, !o.Direct}, {declare, o.Customs}, {pack, true}, {label, true}, {confirm, true},
	} {
		if step.what == o.FailsAt || step.what == reserve && o.Rejected || step.what == pack && o.Returned {
			break
		}
		if step.has {
			effects = append(effects, step.what)
		}
	}
	return effects
}

// judgeEffects checks that an ended order has had its planned effects and no others, and that these
// were undone if and only if the order has failed.
func judgeEffects(o order, entries page) []string {
	faults, planned := judgeRepetitions(entries), plannedEffects(o)
	for _, what := range []effect{takeNotes, reserve, charge, post, declare, pack, label, confirm} {
		did := entries.with(what, done)
		if want := slices.Contains(planned, what); want != (len(did) > 0) {
			faults = append(faults, fmt.Sprintf("%s was done %d times, planned: %v", what, len(did), want))
		}
		if len(did) == 0 || what.inverse() == "" {
			continue
		}

		// An undo may be repeated. It counts only if it comes after the effect and names its key.
		last, undoes := did[len(did)-1], entries.with(what.inverse(), done)
		undone := slices.ContainsFunc(undoes, func(e entry) bool { return e.number > last.number && e.Key == last.Key })
		if o.fails() && !undone {
			faults = append(faults, fmt.Sprintf("%s has no %s", what, what.inverse()))
		}
		if !o.fails() && len(undoes) > 0 {
			faults = append(faults, fmt.Sprintf("%s has an unplanned %s", what, what.inverse()))
		}
	}
	return faults
}

// judgeRepetitions checks that no effect was repeated unless it is idempotent.
func judgeRepetitions(entries page) (faults []string) {
	for _, what := range []effect{takeNotes, charge, post, declare, label, confirm, count, invoice} {
		if n := len(entries.with(what, done)); n > 1 {
			faults = append(faults, fmt.Sprintf("%s is not idempotent, and was done %d times", what, n))
		}
	}
	return faults
}

// judgeSignals checks that each accepted signal was either received or is listed as untaken, and that
// no refused signal was.
func judgeSignals(v *verdict, p *purchase, rec record.Run, entries page) (faults []string) {
	received, untaken := map[string]int{}, map[string]int{}
	for _, e := range entries.with(takeNotes, done) {
		for _, note := range e.Notes {
			received[note]++
		}
	}
	for _, s := range rec.Untaken {
		var note string
		if s.Name == "note" && json.Unmarshal(s.Value, &note) == nil {
			untaken[note]++
		}
	}

	for _, s := range p.signals {
		switch seen := received[s.value] + untaken[s.value]; {
		case seen > 1, seen == 0 && s.answer == accepted, seen == 1 && s.answer == refused:
			faults = append(faults, fmt.Sprintf("signal %s was %s, received %d times and listed as untaken %d times", s.value, s.answer, received[s.value], untaken[s.value]))
		case received[s.value] == 1:
			v.signals["received"]++
		case untaken[s.value] == 1:
			v.signals["untaken"]++
		default:
			v.signals[string(s.answer)]++
		}
	}
	return faults
}

func (w *week) judgeTask(c *chore) []string {
	entries := w.book.page(c.ID)
	faults, did := judgeRepetitions(entries), entries.with(c.what, done)
	switch {
	case c.answer == refused && len(entries) > 0:
		return append(faults, "it was refused, but has run")
	case c.answer != accepted:
		return faults
	case !c.ended:
		return append(faults, "it has not ended")
	case c.err != nil:
		return append(faults, fmt.Sprintf("it has failed in %s: %v", c.executor.Name(), c.err))
	case len(did) == 0 || did[len(did)-1].number != c.number:
		return append(faults, fmt.Sprintf("its result, %d, is not its last effect", c.number))
	}
	return faults
}

// judgeRepeatedOrder sends the webhook of an ended order again, which must give the same run.
func (w *week) judgeRepeatedOrder(p *purchase) {
	if !p.ended {
		return
	}
	f, result := w.raise(p)
	if result != accepted {
		return
	}

	// A second run might wait for an approval for ever, so look at the record first.
	if rec, err := w.findRun(f.ID()); err != nil || !rec.State.Final() || rec.Started.After(p.endedAt) {
		w.t.Errorf("%s had ended at %v; its repeated webhook gives a run that began at %v and is %q, %v", p.ID, p.endedAt, rec.Started, rec.State, err)
		return
	}
	got, err := f.Wait(w.ctx)
	if w.ctx.Err() == nil && (got != p.receipt || fmt.Sprint(err) != fmt.Sprint(p.err)) {
		w.t.Errorf("%s has ended with %+v, %v; its repeated webhook gives %+v, %v", p.ID, p.receipt, p.err, got, err)
	}
}

// judgeRepeatedTask submits an ended task again, which must give the same result.
func (w *week) judgeRepeatedTask(c *chore) {
	if !c.ended {
		return
	}
	f, result := w.submit(c)
	if result != accepted {
		return
	}

	got, err := f.Wait(w.ctx)
	if w.ctx.Err() == nil && (got != c.number || (err == nil) != (c.err == nil)) {
		w.t.Errorf("%s has ended with %d, %v; submitted again, it gives %d, %v", c.ID, c.number, c.err, got, err)
	}
}

// judgeSchedule checks that each run of the schedule has counted once, and that few of them were due
// while no program handled them.
func (w *week) judgeSchedule(v *verdict) {
	var stale []string
	for _, id := range w.scheduledRuns() {
		if due, _ := dueTime(id); due.After(w.scheduleOutage.from) && due.Before(w.scheduleOutage.to) {
			stale = append(stale, id)
		}

		v.runs++
		entries := w.book.page(id)
		faults := judgeRepetitions(entries)
		switch rec, err := w.findRun(record.RunID(id)); {
		case err != nil:
			faults = append(faults, fmt.Sprint("its run cannot be found: ", err))
		case wasParked(rec), rec.State.Final() && rec.State != record.OK:
			v.broken++
			faults = append(faults, fmt.Sprintf("it has failed or was parked, and is %s: %s", rec.State, rec.Error))
		case rec.State != record.OK || len(entries.with(count, done)) == 0:
			faults = append(faults, fmt.Sprintf("it is %s, with %d entries in the book", rec.State, len(entries)))
		}
		w.report(v, id, faults)
	}

	if len(stale) > maxStaleRuns {
		w.t.Errorf("the schedule has %d runs for one outage of its handlers, want at most %d: %v", len(stale), maxStaleRuns, stale)
	}
}

// scheduledRuns returns the IDs of the schedule's runs that the book or the cluster knows, sorted.
func (w *week) scheduledRuns() []string {
	ids := slices.AppendSeq(w.book.ids(), maps.Keys(w.search(record.Query{Events: []string{"stocktake"}})))
	ids = slices.DeleteFunc(ids, func(id string) bool { return !strings.HasPrefix(id, "stocktake@") })
	slices.Sort(ids)
	return slices.Compact(ids)
}

// dueTime returns the time in the ID of a scheduled run, and reports whether id is one.
func dueTime(id string) (time.Time, bool) {
	text, ok := strings.CutPrefix(id, "stocktake@")
	millis, err := strconv.ParseInt(text, 10, 64)
	return time.UnixMilli(millis), ok && err == nil
}

// firstDifference returns a fault if two lists differ.
func firstDifference(what string, got, want []string) []string {
	for i := range max(len(got), len(want)) {
		if i >= len(got) || i >= len(want) || got[i] != want[i] {
			return []string{fmt.Sprintf("from %s %d on, the book has %q, want %q", what, i, got[i:min(i+3, len(got))], want[i:min(i+3, len(want))])}
		}
	}
	return nil
}

// report fails the test for the faults of an order, task or scheduled run.
func (w *week) report(v *verdict, id string, faults []string) {
	if len(faults) == 0 {
		return
	}

	switch v.faulty++; {
	case v.faulty <= maxStories:
		w.t.Errorf("%s: %s\n%s", id, strings.Join(faults, "; "), w.story(id))
	case v.faulty <= maxReports:
		w.t.Errorf("%s: %s", id, strings.Join(faults, "; "))
	}
}

// story returns what the book, the journals and the log have about an order, task or scheduled run.
func (w *week) story(id string) string {
	var b strings.Builder
	for i, e := range w.book.page(id) {
		if i == 0 {
			fmt.Fprintf(&b, "input: %+v\nbook:\n", e.Order)
		}
		fmt.Fprintf(&b, "  %s %s %d by %s: %s\n", e.at.Format(clock), e.What, e.Number, e.Node, e.ending)
	}

	for _, rec := range w.family(id) {
		fmt.Fprintf(&b, "journal of %s (%s):\n", rec.ID, rec.State)
		for _, e := range rec.Journal {
			step := e.Step
			if e.Undo {
				step = "undo " + step
			}
			words := strings.Fields(fmt.Sprintln(e.What, step, e.Name, e.Node, e.Outcome, e.Text))
			fmt.Fprintf(&b, "  %s %s\n", e.At.Local().Format(clock), strings.Join(words, " "))
		}
	}
	return b.String() + "log:\n" + w.logLines(id)
}

// logLines returns the lines of the nodes' log that contain a text.
func (w *week) logLines(text string) string {
	log, err := os.ReadFile(w.logPath)
	if err != nil {
		return err.Error()
	}

	var b strings.Builder
	for line := range strings.Lines(string(log)) {
		if strings.Contains(line, text) {
			b.WriteString("  " + line)
		}
	}
	return b.String()
}
