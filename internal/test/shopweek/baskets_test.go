package shopweek

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/distgear/distgear"
	"github.com/distgear/distgear/record"
)

const (
	itemsPerRound  = 3
	itemsPerBasket = 8
	itemInterval   = 200 * time.Millisecond
)

// An article is the value of a signal to a basket. The latest one is the basket's status.
type article struct {
	Number int // counts through all baskets of a shopper
	Name   string
}

// A basketReply is the reply to an article.
type basketReply struct {
	Count int // of the articles in the basket
	Last  article
}

// handleBasket collects the numbers of articles in rounds, and rings them up at the checkout.
func (s *shop) handleBasket(ctx context.Context, r *distgear.Run, in request) (int, error) {
	for range itemsPerRound {
		m, err := r.Receive(ctx, "add", "checkout")
		if err != nil {
			return 0, err
		}
		if m.Name == "checkout" {
			in.Run = r.ID()
			p := distgear.Plan{Name: "checkout"}
			return resultOf(ctx, r, &p, s.actions[ringUp].Step(&p, distgear.Any(), in))
		}

		var a article
		if err := m.Decode(&a); err != nil {
			return 0, err
		}
		in.Parts = append(in.Parts, a.Number)
		if err := errors.Join(r.SetStatus(a), m.Reply(basketReply{len(in.Parts), a})); err != nil {
			return 0, err
		}
	}
	return 0, r.Continue(in)
}

// A shopper fills one basket after the other under one ID. One goroutine at a time uses it.
type shopper struct {
	id       string
	articles int // how many were added
}

// shopAround adds articles until the shop's regulars go home. The article after a checkout does not wait for the
// end of the run, so it may meet the old basket, or none.
func (w *week) shopAround(s *shopper) {
	watching, stop := context.WithCancel(w.ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer stop()
	watcher.Go(func() { w.watchBasket(watching, s.id) })

	for w.ctx.Err() == nil && (s.articles <= itemsPerBasket || w.regularsStay.Err() == nil) {
		pause(w.regularsStay, itemInterval)
		if s.articles > 0 && s.articles%itemsPerBasket == 0 {
			w.checkOut(s)
		}
		w.addArticle(s.id, s.articles)
		if s.articles++; s.articles%3 == 0 {
			w.addArticle(s.id, s.articles/2)
		}
	}
	w.checkOut(s)
	w.awaitEnd(s.id)
}

// addArticle raises or signals a basket, and checks the reply. An article that is sent again must get its first reply.
func (w *week) addArticle(id string, number int) {
	a := article{Number: number, Name: secret}
	signal := distgear.Signal{Name: "add", Value: a, ID: fmt.Sprint("article-", number)}
	_, raised := deliver(w, "articles", id, func(ctx context.Context) (*distgear.Future[int], error) {
		return w.shop.basket.Raise(ctx, w.front, request{Order: order{ID: id, Address: secret}}, distgear.ID(id), signal)
	})

	got, asked := deliver(w, "articles", id, func(ctx context.Context) (reply basketReply, err error) {
		err = w.front.AskRun(ctx, record.RunID(id), signal, &reply)
		return reply, err
	})
	if want := (basketReply{number%itemsPerBasket + 1, a}); raised != accepted || asked != accepted || got != want {
		w.failUnlessOver("%s: article %d was %s, its question was %s, and the reply is %+v, want %+v", id, number, raised, asked, got, want)
	}
}

func (w *week) checkOut(s *shopper) {
	deliver(w, "checkouts", s.id, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, w.front.TellRun(ctx, record.RunID(s.id), distgear.Signal{Name: "checkout", ID: fmt.Sprint("checkout-", s.articles)})
	})
}

// watchBasket checks until ctx ends that neither the status nor the round of a basket goes back.
func (w *week) watchBasket(ctx context.Context, id string) {
	round, number, hadStatus := 0, -1, false
	for pause(ctx, retryPause/4) {
		for rec, err := range w.front.WatchRun(ctx, record.RunID(id)) {
			if err != nil {
				if ctx.Err() == nil && !errors.Is(err, distgear.ErrUnknown) && (number >= 0 || !errors.Is(err, distgear.ErrNoRun)) {
					w.t.Errorf("watching %s: %v", id, err)
				}
				break
			}

			// Only a new basket has no status, and that begins with a new round.
			latest := article{Number: number}
			if rec.Status != nil {
				err = json.Unmarshal(rec.Status, &latest)
			}
			if err != nil || rec.Round < round || latest.Number < number || rec.Status == nil && hadStatus && rec.Round == round {
				w.t.Errorf("%s had article %d in round %d, and now has the status %s in round %d: %v", id, number, round, rec.Status, rec.Round, err)
				return
			}
			round, number, hadStatus = rec.Round, latest.Number, rec.Status != nil
		}
	}
}

// repeatArticles sends the first and the last article of each shopper again, which must begin no basket.
func (w *week) repeatArticles() {
	for _, s := range w.shoppers {
		w.addArticle(s.id, 0)
		w.addArticle(s.id, s.articles-1)
	}
}

// judgeBaskets checks that each article was rung up once, in its basket and in its place.
func (w *week) judgeBaskets(v *verdict) {
	for _, s := range w.shoppers {
		var got, want []string
		for _, e := range w.book.page(s.id).with(ringUp, done) {
			got = append(got, fmt.Sprint(e.Parts))
		}
		var basket []int
		for number := range s.articles {
			if basket = append(basket, number); len(basket) == itemsPerBasket || number == s.articles-1 {
				want, basket = append(want, fmt.Sprint(basket)), nil
			}
		}
		faults := firstDifference("basket", got, want)

		rec, err := w.findRun(record.RunID(s.id))
		var last article
		if err == nil {
			err = json.Unmarshal(rec.Status, &last)
		}
		if err != nil || rec.State != record.OK || last.Number != s.articles-1 || len(rec.Untaken) > 0 || rec.Round < s.articles/itemsPerRound {
			faults = append(faults, fmt.Sprintf("after %d articles it is %s in round %d, with the status %s and %d untaken signals: %v",
				s.articles, rec.State, rec.Round, rec.Status, len(rec.Untaken), err))
		}

		w.t.Logf("%s: %d articles, %d baskets, %d rounds", s.id, s.articles, len(got), rec.Round+1)
		w.report(v, s.id, faults)
	}
}
