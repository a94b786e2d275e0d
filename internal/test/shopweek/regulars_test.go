package shopweek

import (
	"context"
	"fmt"
	"sync/atomic"
)

// regulars is what goes on beside the orders from Monday to Friday: patrols, edits of the price list, baskets and the
// import of catalogues.
type regulars struct {
	regularsStay context.Context // ends on Friday
	sendHome     context.CancelFunc
	regularsBusy atomic.Int64 // goroutines, which own the edits and their shoppers until they end

	edits    []edit
	shoppers []*shopper // the first one leaves its basket alone from Monday to Saturday
	imports  []string
}

func (w *week) welcomeRegulars() {
	w.regularsStay, w.sendHome = context.WithCancel(w.ctx)
	begin := func(f func()) {
		w.regularsBusy.Add(1)
		w.spawn(func() {
			defer w.regularsBusy.Add(-1)
			f()
		})
	}

	for i := range 3 {
		s := &shopper{id: fmt.Sprint("basket-", i)}
		w.shoppers = append(w.shoppers, s)
		if i == 0 {
			s.articles = 1
			begin(func() { w.addArticle(s.id, 0) })
		} else {
			begin(func() { w.shopAround(s) })
		}
	}
	begin(w.editPrices)
	w.declarePatrols()
	w.beginImport()
}

// dismissRegulars lets their work come to its end, and does not wait for that.
func (w *week) dismissRegulars() {
	w.sendHome()
	w.book.addWorkerStops(deploysOutlasted)
}

func (w *week) awaitRegulars() {
	w.await("the regulars have gone", func() bool { return w.regularsBusy.Load() == 0 })
	for _, id := range w.imports {
		w.awaitEnd(id)
	}
}

// repeatRegulars sends some of their webhooks again, and checks out the basket that has waited all week.
func (w *week) repeatRegulars() {
	var ended atomic.Bool
	w.spawn(func() {
		defer ended.Store(true)
		forgetful := w.shoppers[0]
		w.addArticle(forgetful.id, forgetful.articles)
		forgetful.articles++
		w.checkOut(forgetful)
		w.awaitEnd(forgetful.id)

		w.repeatArticles()
		w.repeatEdits()
	})
	w.await("the regulars' webhooks have their results", ended.Load)
}
