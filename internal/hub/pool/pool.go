// Package pool is the hub's side of standing workers: it decides which workers serve which program
// run, and holds the files of these runs. It does no I/O, and reads no clock.
//
//	var s pool.State
//	answers := s.Handle(now, &request)
//	answers = s.Tick(now)
//
// A worker says which names of runs it takes. An uploader, which is the command of a run's home,
// makes an offer. The hub sends the offer to workers as a job, and they join the run as members.
//
// # Guarantees
//
// A worker serves one offer at a time, and none twice. An offer gets its workers all at once, so two
// offers wait for each other's only after workers have failed; the younger is then refused. Offers are
// served in the order of their arrival, except that one which the pool is too small for holds up no
// other. A worker that fails or goes is replaced.
//
// # Failures
//
// Nothing is stored. Workers and uploaders repeat their state every second, and the hub asks for a file
// when a worker lacks it, so a hub that restarts or takes over learns all again. A file is kept only
// while its offer is, and only for that offer, so no uploader can spoil another's.
package pool

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/ledger/status"
)

const (
	// settling is how long a new hub waits for the workers of a staffed offer to report.
	settling = 3 * BeatEvery

	// What a Status lists at most.
	maxFailures, maxOthers = 16, 3
)

// State is the pool. The zero value is empty. It is not safe for concurrent use.
type State struct {
	workers map[uint64]*worker
	offers  []*offer // oldest first
	stored  int      // bytes that are reserved for files

	answers []Answer // of the present call
	changed bool     // the offers must be looked at again
}

type worker struct {
	Worker

	id      uint64
	job     uint64    // the offer that it serves or was asked to; zero if it is free
	since   time.Time // when job last changed
	heard   time.Time
	unknown bool // this hub has not seen the offer of job
	waits   bool // for a piece that the hub does not have yet
}

type offer struct {
	Offer

	id        uint64
	by        string
	heard     time.Time
	notBefore time.Time // it gets no workers before
	admitted  bool

	tried     map[uint64]bool // the workers that have finished with it
	completed int             // those of them that need no replacement
	status    Status
	files     []*file // those that workers have asked for, in that order
}

// An Upload is an offer as the audit records it.
type Upload struct {
	Offer

	ID       uint64
	Identity string // verified; empty if the uploader is not confined
}

// Handle applies a request. If that is a new offer, Handle also returns it, and the offer gets no
// worker until the caller has recorded it and called Admit.
func (s *State) Handle(now time.Time, r *Request) (answers []Answer, upload *Upload) {
	var err error
	switch {
	case r.Worker != nil:
		err = s.handleWorker(now, r)
	case r.Offer != nil:
		upload, err = s.handleOffer(now, r)
	case r.Fetch != nil:
		s.handleFetch(now, r)
	case r.Put != nil:
		err = s.handlePut(now, r)
	}
	if err != nil {
		s.answers = append(s.answers, Answer{To: r.From, Refusal: strings.ReplaceAll(err.Error(), "\n", "; ")})
	}
	return s.finish(now), upload
}

// Admit lets an offer have workers.
func (s *State) Admit(now time.Time, id uint64) []Answer {
	if o := s.offer(id); o != nil {
		o.admitted = true
		s.assign(now)
		s.answerUploader(o) // even if no worker has come
	}
	return s.finish(now)
}

// Tick forgets the workers and offers that have been silent for the Lease.
func (s *State) Tick(now time.Time) []Answer {
	for _, w := range s.workers {
		if now.Sub(w.heard) > Lease {
			s.recordEnd(w, w.job, "it has lost contact with the hub")
			delete(s.workers, w.id)
		}
	}
	for _, o := range slices.Clone(s.offers) {
		if now.Sub(o.heard) > Lease {
			s.removeOffer(o)
		}
	}

	s.changed = true
	return s.finish(now)
}

// Workers returns the workers by name.
func (s *State) Workers() (all []status.Worker) {
	for _, w := range s.sortedWorkers() {
		info := status.Worker{Name: w.Name, Host: w.Host, Patterns: w.Patterns, Since: w.since}
		if o := s.offer(w.job); o != nil {
			info.Run = o.Run
		}
		all = append(all, info)
	}
	return all
}

func (s *State) finish(now time.Time) (answers []Answer) {
	if s.changed {
		s.changed = false
		s.assign(now)
	}
	answers, s.answers = s.answers, nil
	return answers
}

func (s *State) handleWorker(now time.Time, r *Request) error {
	if err := r.Worker.Check(); err != nil {
		return err
	}
	w := s.workers[r.From]
	if w == nil {
		if len(s.workers) >= MaxWorkers {
			return fmt.Errorf("the pool has %d workers, which is the limit", MaxWorkers)
		}
		if s.workers == nil {
			s.workers = map[uint64]*worker{}
		}
		w = &worker{id: r.From, since: now}
		s.workers[w.id], s.changed = w, true
	}
	w.Worker, w.heard = *r.Worker, now

	// The worker knows best what it does: this hub may be new, or may have given it up.
	switch {
	case r.Bye:
		if w.Finished != 0 && w.Failure != "" {
			s.recordEnd(w, w.Finished, w.Failure)
		}
		delete(s.workers, w.id)
		s.changed = true
		return nil
	case w.Serves != 0 && w.Serves != w.job:
		w.job, w.since, w.unknown, s.changed = w.Serves, now, s.offer(w.Serves) == nil, true
	case w.Serves == 0 && w.job != 0 && (w.job == w.Finished || s.offer(w.job) == nil):
		s.recordEnd(w, w.job, w.Failure)
		w.job, w.since, s.changed = 0, now, true
	}

	s.answerWorker(now, w)
	return nil
}

// recordEnd notes that a worker is done with an offer. Without a failure the run is over.
func (s *State) recordEnd(w *worker, id uint64, failure string) {
	o := s.offer(id)
	if o == nil || o.tried[w.id] {
		return
	}
	o.tried[w.id] = true
	if failure == "" {
		o.completed++
		return
	}

	name := w.Name
	if w.Host != w.Name {
		name += " on " + w.Host
	}
	line := fmt.Sprintf("worker %s: %s", name, ship.Printable(failure[:min(len(failure), maxFailure)]))
	o.status.Failures = append(slices.Clone(o.status.Failures[max(len(o.status.Failures)-maxFailures+1, 0):]), line)
	s.answerUploader(o)
}

func (s *State) answerWorker(now time.Time, w *worker) {
	answer := Answer{To: w.id}
	if o := s.offer(w.job); o != nil {
		w.unknown = false
		answer.Job = &Job{ID: o.id, Offer: o.Offer, By: o.by}
	} else if !w.unknown || now.Sub(w.since) > Lease { // its uploader may not have reached this hub yet
		answer.Over = w.job
	}
	s.answers = append(s.answers, answer)
}

func (s *State) handleOffer(now time.Time, r *Request) (upload *Upload, err error) {
	o := s.offer(r.From)
	switch {
	case r.Bye && o != nil:
		s.removeOffer(o)
		return nil, nil
	case r.Bye:
		return nil, nil
	case o != nil: // an offer never changes, or the audit would be wrong
		o.heard, o.Begun = now, r.Offer.Begun
		if other := s.deadlockedWith(o); other != nil {
			s.removeOffer(o)
			return nil, fmt.Errorf("too many of them have failed, and the run %q has waited longer for the others", other.Run)
		}
		s.answerUploader(o)
		return nil, nil
	case len(s.offers) >= MaxOffers:
		return nil, fmt.Errorf("%d runs want workers, which is the limit", MaxOffers)
	}
	if err := r.Offer.Check(); err != nil {
		return nil, err
	}

	o = &offer{Offer: *r.Offer, id: r.From, by: r.Identity, heard: now, tried: map[uint64]bool{}}
	if o.Staffed {
		o.notBefore, o.status.Staffed = now.Add(settling), true
	}
	s.offers = append(s.offers, o)
	return &Upload{Offer: o.Offer, ID: o.id, Identity: o.by}, nil
}

// deadlockedWith returns an older offer that waits for a worker of o, while o waits for workers that
// only runs have which cannot begin either. That takes failures: offers get all their workers at once.
func (s *State) deadlockedWith(o *offer) *offer {
	isStalled := func(o *offer) bool { return o != nil && o.status.Staffed && !o.Begun && o.status.Come < o.Workers }
	if !isStalled(o) {
		return nil
	}

	var older *offer
	for _, w := range s.workers {
		if w.job != o.id {
			if o.accepts(w) && !isStalled(s.offer(w.job)) {
				return nil
			}
			continue
		}
		for _, other := range s.offers[:slices.Index(s.offers, o)] {
			if isStalled(other) && other.accepts(w) {
				older = other
			}
		}
	}
	return older
}

func (o *offer) accepts(w *worker) bool {
	return !o.tried[w.id] && w.Matches(o.Name) && w.Platform == o.Platform
}

func (s *State) removeOffer(o *offer) {
	s.offers = slices.DeleteFunc(s.offers, func(other *offer) bool { return other == o })
	for _, f := range o.files {
		s.stored -= f.total
	}
	for _, w := range s.workers {
		if w.job == o.id {
			w.unknown = false
			s.answers = append(s.answers, Answer{To: w.id, Over: o.id})
		}
	}
	s.changed = true
}

func (s *State) answerUploader(o *offer) {
	if o.admitted {
		news := o.status
		s.answers = append(s.answers, Answer{To: o.id, Status: &news, Piece: o.wanted()})
	}
}

// assign gives free workers to the offers, oldest first, and tells the uploaders what has changed.
func (s *State) assign(now time.Time) {
	if len(s.offers) == 0 {
		return
	}
	workers := s.sortedWorkers()
	kept := map[*worker]*offer{} // free, but an older offer waits for them and for some that are busy

	for _, o := range s.offers {
		if !o.admitted || now.Before(o.notBefore) {
			continue
		}
		news, free := s.survey(o, workers, kept)

		missing := max(o.Workers-news.Come, 0)
		switch {
		case news.Staffed || len(free) >= missing:
			news.Staffed, free = true, free[:min(missing, len(free))]
			for _, w := range free {
				w.job, w.since = o.id, now
				s.answerWorker(now, w)
			}
		case len(free)+news.Busy >= missing:
			for _, w := range free {
				kept[w] = o
			}
		}

		news.Come += len(free)
		before := o.status
		if o.status = news; news.Staffed != before.Staffed || news.Come != before.Come || news.Busy != before.Busy {
			s.answerUploader(o)
		}
	}
}

// survey returns the status of an offer without the workers that it could have now, and those.
func (s *State) survey(o *offer, workers []*worker, kept map[*worker]*offer) (news Status, free []*worker) {
	news = Status{Staffed: o.status.Staffed, Come: o.completed, Failures: o.status.Failures}
	for _, w := range workers {
		switch {
		case w.job == o.id:
			news.Come++
		case o.tried[w.id] || !w.Matches(o.Name):
		case w.Platform != o.Platform:
			news.Foreign++
		case w.job == 0 && kept[w] == nil:
			free = append(free, w)
		default:
			news.Busy++
			if len(news.Others) < maxOthers {
				if other := cmp.Or(kept[w], s.offer(w.job)); other != nil && !slices.Contains(news.Others, other.Run) {
					news.Others = append(news.Others, other.Run)
				}
			}
		}
	}
	return news, free
}

// sortedWorkers has one order for all calls, so that a run tends to get the workers that have its files.
func (s *State) sortedWorkers() []*worker {
	return slices.SortedFunc(maps.Values(s.workers), func(a, b *worker) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.id, b.id)) })
}

// offer returns an offer, or nil.
func (s *State) offer(id uint64) *offer {
	if i := slices.IndexFunc(s.offers, func(o *offer) bool { return o.id == id }); i >= 0 {
		return s.offers[i]
	}
	return nil
}
