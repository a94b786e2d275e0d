package shopweek

import (
	"context"
	"fmt"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
)

const (
	priceList    = "price-list" // the ID of its page, and its key for debouncing and for limits
	editInterval = 120 * time.Millisecond
	burstLength  = 4
)

// An edit is a change of the price list. Its index in week.edits is its version.
type edit struct {
	future    *distgear.Future[int]
	published int // the result of the future
}

// handleReprice publishes a version of the price list, and returns that version.
func (s *shop) handleReprice(ctx context.Context, r *distgear.Run, in request) (int, error) {
	in.Run = r.ID()
	p := distgear.Plan{Name: "prices"}
	s.actions[publish].Step(&p, distgear.Any(), in)
	return in.Number, r.Do(ctx, &p)
}

// isPatient reports whether an edit waits for the next one, however long that takes. Those of every other burst do,
// up to its last. The others race with the start of their run.
func isPatient(version int) bool {
	return version/burstLength%2 == 0 && version%burstLength < burstLength-1
}

func (w *week) sendEdit(version int) (*distgear.Future[int], answer) {
	id := fmt.Sprint("edit-", version)
	debounce := distgear.Debounce{Key: priceList, Quiet: editInterval}
	if isPatient(version) {
		debounce.Quiet = 24 * time.Hour
	}

	in := request{Order: order{ID: priceList, Address: secret}, Number: version}
	return deliver(w, "edits", id, func(ctx context.Context) (*distgear.Future[int], error) {
		return w.shop.reprice.Raise(ctx, w.front, in, distgear.ID(id), distgear.Key(priceList), debounce)
	})
}

// editPrices sends bursts of edits until the shop's regulars go home, and then waits for their runs.
func (w *week) editPrices() {
	for version := 0; w.ctx.Err() == nil && (version == 0 || version%burstLength != 0 || w.regularsStay.Err() == nil); version++ {
		pause(w.regularsStay, editInterval)
		f, result := w.sendEdit(version)
		if result != accepted {
			w.failUnlessOver("edit %d was %s", version, result)
			return
		}
		w.edits = append(w.edits, edit{future: f})

		// A webhook that comes again late must not bring its older prices back.
		if version%3 == 2 {
			w.sendEdit(version - 1)
		}
	}

	for version := range w.edits {
		e := &w.edits[version]
		var err error
		if e.published, err = e.future.Wait(w.ctx); err != nil {
			w.failUnlessOver("edit %d: %v", version, err)
		}
	}
}

// repeatEdits sends the first edits again, which must give their runs.
func (w *week) repeatEdits() {
	for version, e := range w.edits[:min(len(w.edits), 2*burstLength)] {
		if f, result := w.sendEdit(version); result == accepted {
			if got, err := f.Wait(w.ctx); err != nil || got != e.published || f.ID() != e.future.ID() {
				w.failUnlessOver("edit %d was published as %d by %s; sent again, it gives %d, %v by %s", version, e.published, e.future.ID(), got, err, f.ID())
			}
		}
	}
}

// judgePrices checks that each edit has joined a run, and that each run has published the last of its edits, once
// and in their order.
func (w *week) judgePrices(v *verdict) {
	var faults []string
	var want []string
	for version, e := range w.edits {
		isLast := version == len(w.edits)-1 || w.edits[version+1].future.ID() != e.future.ID()
		switch {
		case isLast && isPatient(version):
			faults = append(faults, fmt.Sprintf("the run of edit %d has not waited for the next one", version))
		case isLast && e.published != version, !isLast && e.published != w.edits[version+1].published:
			faults = append(faults, fmt.Sprintf("the future of edit %d has the version %d", version, e.published))
		}
		if isLast {
			want = append(want, publication(e.future.ID(), version))
		}
	}

	var got []string
	for _, e := range w.book.page(priceList).with(publish, done) {
		got = append(got, publication(e.Run, e.Number))
	}
	w.t.Logf("the price list: %d edits, %d runs", len(w.edits), len(got))
	w.report(v, priceList, append(faults, firstDifference("publication", got, want)...))
}

func publication(run record.RunID, version int) string { return fmt.Sprint(version, " by ", run) }
