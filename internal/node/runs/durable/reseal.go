package durable

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/node/runs/journal"
	"github.com/distgear/distgear/record"
)

// openLease fetches and opens the values of the lease, and chooses the key for the entries. If that is not the key
// of the run, it seals the run anew. So a run moves to the first key whenever it wakes.
func (r *ownedRun) openLease() (err error) {
	c, l := r.client, &r.granted
	ctx := c.exec.Context()

	var own sealed.KeyID
	if l.Input, own, err = c.open(ctx, l.Input, seal.Input(l.Kind)); err != nil {
		return err
	}
	r.key = c.node.Keys.Find(own)

	if l.Units, err = c.fetchUnits(ctx, l.ID, l.Units); err != nil {
		return err
	}
	if own != "" { // handleLease could not read the first unit
		l.Started = c.localTime(journal.StartTime(l.Units))
	}
	for i := range l.Signals {
		if l.Signals[i].Value, err = c.node.Keys.Open(l.Signals[i].Value, seal.Signal(l.ID)); err != nil {
			return asInvalid(err)
		}
	}

	// Without a key to seal with, a sealed run keeps its own.
	k := c.node.SealingKey()
	if k == nil || k.ID() == own {
		return nil
	}

	s, err := c.reseal(ctx, l.ID, k, r.lease.Epoch)
	if err != nil {
		// A failed resealing is no reason to park the run, so the run goes back to the ledger. The pause keeps
		// the ledger and this node from passing it to and fro in a tight loop.
		c.node.Logger.Debug("a durable run was not re-encrypted", "run", l.ID, "err", err)
		select {
		case <-time.After(offerPause):
		case <-ctx.Done():
		}
		return ErrChanged
	}

	units, _ := runlog.Units(s.Journal) // the ledger has accepted it
	r.mu.Lock()
	defer r.mu.Unlock()
	r.key, r.journal = k, ledgerJournal{}
	for _, u := range units {
		r.journal.add(u)
	}
	return nil
}

// reseal seals the values of a run with a key. epoch is that of this node's lease, or 0 for a run without an owner.
// It returns ErrChanged if the run has an owner, has changed meanwhile or has ended.
func (c *Client) reseal(ctx context.Context, id string, k *seal.Key, epoch uint32) (*runlog.Resealing, error) {
	v, err := c.readView(ctx, id, k.ID())
	switch {
	case errors.Is(err, fault.ErrNoRun):
		return nil, ErrChanged
	case err != nil:
		return nil, err
	case v.State == taskqueue.Ended, v.State == taskqueue.Leased && epoch == 0:
		return nil, ErrChanged
	}

	s := &runlog.Resealing{Before: runlog.Fingerprint(v.Input, v.Journal, v.Status, v.Sum), Epoch: epoch, Key: k.ID()}
	s.Texts = c.resealTexts(k, &v)
	if err := errors.Join(c.openView(ctx, id, &v), RequireOpen(id, &v)); err != nil {
		return nil, err
	}
	if err := c.sealView(ctx, id, k, &v, s); err != nil {
		return nil, err
	}

	op := proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunsReseal, Key: []byte(id), Val: runlog.AppendResealing(nil, s)}
	answer, err := c.exec.Object().Do(ctx, op, false)
	switch {
	case err != nil:
		return nil, userError(id, err)
	case answer.Code != machine.OK:
		return nil, ErrChanged
	}
	return s, nil
}

// resealTexts returns the sealed texts of a view that is not open yet, under a key. The reason for which a run is
// parked is not only for people: a new version of the handler resumes the run by it.
func (c *Client) resealTexts(k *seal.Key, v *runlog.View) (texts []runlog.ResealedText) {
	add := func(text string) {
		if id := sealed.KeyOf(sealed.FromText(text)); id != k.ID() && c.node.Keys.Find(id) != nil {
			texts = append(texts, runlog.ResealedText{Old: text, New: k.SealText(c.node.Keys.OpenText(text))})
		}
	}

	add(v.Reason)
	for _, owner := range v.Owners {
		add(owner.Text)
	}
	return texts
}

// sealView sets the values of a resealing from an open view. A status or a signal that this node could not open
// stays as it is.
func (c *Client) sealView(ctx context.Context, id string, k *seal.Key, v *runlog.View, s *runlog.Resealing) (err error) {
	s.Sum = k.HideSum(c.node.Keys.Find(v.SealedBy).RevealSum(v.Sum, id), id)
	if s.Input, err = c.storeIfLarge(ctx, id, k.Seal(v.Input, seal.Input(v.Kind))); err != nil {
		return err
	}

	if s.Status = v.Status; len(v.Status) > 0 && !sealed.Is(v.Status) {
		s.Status = k.Seal(v.Status, seal.Status(id))
	}
	for _, signal := range v.Untaken {
		if !sealed.Is(signal.Value) {
			signal.Value = k.Seal(signal.Value, seal.Signal(id))
			s.Signals = append(s.Signals, signal)
		}
	}

	units, err := runlog.Units(v.Journal)
	if err != nil || len(units) == 0 {
		return err
	}
	unit, err := c.storeUnit(ctx, k, id, journal.Bundle(units))
	s.Journal = binenc.AppendBytes(nil, unit)
	return err
}

// resealers is how many runs ResealAll seals at once. They share the rounds of the ledger.
const resealers = 32

// ResealAll seals the unfinished runs that need another key than the node's first, or have plain values, with that key.
func (c *Client) ResealAll(ctx context.Context) (record.Resealed, error) {
	k := c.node.Keys.First()
	if k == nil {
		return record.Resealed{}, c.node.PlainError("runs are re-encrypted with the first key")
	}
	if err := c.CheckWritable(ctx, "to be re-encrypted"); err != nil {
		return record.Resealed{}, err
	}

	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	done := record.Resealed{Key: string(k.ID())}
	var mu sync.Mutex
	var wg sync.WaitGroup
	slots := make(chan struct{}, resealers)

	// The archive, which follows the other runs, has only ended ones.
	q := ledger.Query{What: proto.QueryTasks, Executor: ExecutorName, Limit: pageSize}
	for more := true; more && ctx.Err() == nil; {
		p, err := c.queryPage(ctx, q)
		if err != nil {
			fail(err)
		}
		q.After, more = p.Next, p.Next != "" && !strings.HasPrefix(p.Next, proto.ArchiveCursor)

		for i := range p.Tasks {
			t := &p.Tasks[i]
			if t.HasEnded() || slices.Equal(sealed.KeysIn(t.Labels), []sealed.KeyID{k.ID()}) {
				continue
			}

			slots <- struct{}{}
			wg.Go(func() {
				defer func() { <-slots }()
				_, err := c.reseal(ctx, t.ID, k, 0)

				mu.Lock()
				defer mu.Unlock()
				switch {
				case err == nil:
					done.Runs++
				case errors.Is(err, ErrChanged):
					done.Busy++
				case errors.Is(err, fault.ErrInvalid), errors.Is(err, broker.ErrNoObject):
					done.Unreadable++
				default:
					fail(err)
				}
			})
		}
	}

	wg.Wait()
	return done, context.Cause(ctx)
}
