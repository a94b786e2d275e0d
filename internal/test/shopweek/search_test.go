package shopweek

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
)

const (
	customers = 7

	// brokenCarrier is the carrier of the orders that fail until Friday, and of some that do not.
	brokenCarrier = "pigeon"
)

func customerName(i int) string { return fmt.Sprint("customer-", i%customers) }

// options returns the options of each raise of an order.
func (p *purchase) options() []distgear.RaiseOption {
	return []distgear.RaiseOption{
		distgear.ID(p.ID), distgear.Key(p.Customer), distgear.Label("customer", p.Customer), distgear.Label("carrier", p.carrier),
	}
}

// awaitRepair takes the failure of an order that has met the broken carrier, and returns the future of its retry.
func (w *week) awaitRepair(p *purchase, failing *distgear.Future[receipt]) (*distgear.Future[receipt], answer) {
	_, err := failing.Wait(w.ctx)
	if w.ctx.Err() == nil && (err == nil || !strings.Contains(err.Error(), plannedFailure)) {
		w.t.Errorf("%s has ended with %v, want its planned failure\n%s", p.ID, err, w.story(p.ID))
	}
	p.awaitsRepair.Store(true)

	select {
	case <-w.repaired:
	case <-w.ctx.Done():
	}
	return deliver(w, "lookups", p.ID, func(ctx context.Context) (*distgear.Future[receipt], error) {
		return w.shop.order.Find(ctx, w.front, record.RunID(p.ID))
	})
}

// needsForce reports whether the retry of an order repeats an effect that was not undone: the posting of its payment.
func (o order) needsForce() bool { return o.BrokenAt != mail && !o.Direct }

// repairOrders mends the carrier, and retries its failed orders in bulk.
func (w *week) repairOrders() {
	defer close(w.repaired)
	var plain, forced []string
	for _, p := range w.purchases {
		if p.BrokenAt == "" {
			continue
		}

		w.await(p.ID+" has failed", func() bool { return p.awaitsRepair.Load() || p.finished.Load() })
		switch {
		case !p.awaitsRepair.Load():
		case p.needsForce():
			forced = append(forced, p.ID)
		default:
			plain = append(plain, p.ID)
		}
	}
	if len(plain) == 0 {
		w.failUnlessOver("no order has met the broken carrier")
	}

	w.book.mendCarrier()
	w.note("the carrier is mended")

	// A dry run changes nothing, and an operator who is not sure repeats the repair.
	w.repair(record.Repair{DryRun: true}, plain, forced)
	w.repair(record.Repair{}, plain, forced)
	w.repair(record.Repair{Force: true}, forced, nil)
	w.repair(record.Repair{Force: true}, nil, nil)
}

// repair retries the failed orders of the broken carrier, and checks which of them it has retried and skipped.
func (w *week) repair(r record.Repair, retried, skipped []string) {
	r.Action, r.Reason = record.RepairRetry, "the carrier is mended"
	r.Query = record.Query{
		Events: []string{"order"}, Labels: map[string]string{"carrier": brokenCarrier}, States: []record.RunState{record.Failed, record.RolledBack},
	}

	var all []record.Repaired
	got := map[record.RepairResult][]string{}
	var err error
	poll(w.ctx, retryPause, func() bool {
		_, err = w.front.RepairRuns(w.ctx, r, func(one record.Repaired, _ record.RepairSummary) {
			all = append(all, one)
			if !slices.Contains(got[one.Result], string(one.ID)) {
				got[one.Result] = append(got[one.Result], string(one.ID))
			}
		})
		return !isUnanswered(err)
	})

	for result, want := range map[record.RepairResult][]string{record.RepairDone: retried, record.RepairSkipped: skipped} {
		if slices.Sort(got[result]); err != nil || !slices.Equal(got[result], want) {
			w.failUnlessOver("the repair (dry: %v, forced: %v) has %s %v, want %v: %v\n%+v", r.DryRun, r.Force, result, got[result], want, err, all)
		}
	}
}

// judgeRetried checks the effects of an order that has failed and was retried. It has one payment that stands:
// the first if nothing was undone, and otherwise a second one with a new key.
func judgeRetried(o order, entries page) (faults []string) {
	mended := slices.IndexFunc(entries, func(e entry) bool { return e.carrierMended })
	if mended < 0 {
		return []string{"it has had no effect since the repair"}
	}
	before, after := entries[:mended], entries[mended:]

	if o.BrokenAt == mail {
		if len(after) != 1 || len(entries.with(mail, done)) != 1 {
			faults = append(faults, fmt.Sprintf("its retry has made %d requests, want only the mail", len(after)))
		}
		return append(faults, judgeEffects(o, before)...)
	}

	failing := o
	failing.FailsAt = o.BrokenAt
	if charges := entries.with(charge, done); len(charges) == 2 && charges[0].Key == charges[1].Key {
		faults = append(faults, "its second charge has the key of the refunded one, so a bank would ignore it")
	}
	return slices.Concat(faults, judgeEffects(failing, before), judgeEffects(o, after))
}

// judgeSearch checks that a customer's label finds exactly the customer's orders, and their children.
func (w *week) judgeSearch(v *verdict) {
	for i := range customers {
		customer := customerName(i)
		labels := map[string]string{"customer": customer}

		var all, rolledBack, children []string
		for _, p := range w.purchases {
			if p.Customer != customer {
				continue
			}
			for _, rec := range v.families[p.ID] {
				switch id := string(rec.ID); {
				case id != p.ID:
					children = append(children, id)
				case p.fails():
					rolledBack = append(rolledBack, id)
					fallthrough
				default:
					all = append(all, id)
				}
			}
		}

		w.judgeQuery(record.Query{Labels: labels, Events: []string{"order"}}, all)
		w.judgeQuery(record.Query{Labels: labels, Events: []string{"order"}, States: []record.RunState{record.RolledBack}}, rolledBack)

		// The book does not know the children without effects of their own, so there may be more.
		found := w.search(record.Query{Labels: labels})
		for _, id := range children {
			if _, ok := found[id]; !ok {
				w.t.Errorf("the label of %s does not find the child %s", customer, id)
			}
		}
		for id := range found {
			if !slices.ContainsFunc(all, func(order string) bool { return strings.HasPrefix(id, order) }) {
				w.t.Errorf("the label of %s finds %s, which belongs to none of its orders", customer, id)
			}
		}
	}
}

func (w *week) judgeQuery(q record.Query, want []string) {
	slices.Sort(want)
	if got := slices.Sorted(maps.Keys(w.search(q))); !slices.Equal(got, want) {
		w.t.Errorf("the search for %v, %v and %v finds %v, want %v", q.Labels, q.Events, q.States, got, want)
	}
}

// search returns the runs that match q by their IDs. Like findRun, it asks again while the hub does not answer.
func (w *week) search(q record.Query) (found map[string]record.Run) {
	ctx, cancel := w.patience()
	defer cancel()

	var failure error
	poll(ctx, retryPause, func() bool {
		found, failure = map[string]record.Run{}, nil
		for rec, err := range w.front.SearchRuns(ctx, q) {
			if failure = err; err != nil {
				break
			}
			if _, twice := found[string(rec.ID)]; twice {
				w.t.Errorf("the search for %+v yields %s twice", q, rec.ID)
			}
			found[string(rec.ID)] = rec
		}
		return !isUnanswered(failure)
	})

	if failure != nil {
		w.t.Errorf("the search for %+v: %v", q, failure)
	}
	return found
}
