package durable

import (
	"bytes"
	"math/bits"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/base/bounds"
	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// The ledger keeps a journal in memory, and sends it in one message. So the owner folds a journal that grows:
// it drops the records of repeated failures, and moves what is still large to the object store. The ledger
// replaces that part of the journal in one step.

const (
	// compactFrom is the size in bytes at which a journal is folded first. It is folded again each time that it
	// has doubled, or grown by storeFrom.
	compactFrom = 16 << 10
	// storeFrom is the size in bytes of the units in the ledger from which on they go to the object store.
	storeFrom = 256 << 10
	// leastStored is the size in bytes below which a reference would save nothing.
	leastStored = 512
)

// ledgerJournal is a run's journal as the ledger has it, once it has applied the entries that were sent.
type ledgerJournal struct {
	units [][]byte
	size  int // bytes, with the lengths of the units
	large int // of those bytes: in units above wire.MaxPayload, which only a process that is alone keeps here
}

func (j *ledgerJournal) add(unit []byte) {
	if len(unit) > 0 {
		j.units, j.size = append(j.units, unit), j.size+encodedSize(unit)
	}
	if len(unit) > wire.MaxPayload {
		j.large += len(unit)
	}
}

func encodedSize(unit []byte) int { return len(unit) + (bits.Len(uint(len(unit)|1))+6)/7 }

// isFoldDue reports whether the journal is to be folded before a unit is added.
func (j *ledgerJournal) isFoldDue(unit []byte) bool {
	before, after, step := j.size, j.size+min(encodedSize(unit), maxInline), bounds.Of(storeFrom, 1<<10)
	doubles := after >= bounds.Of(compactFrom, 256) && bits.Len(uint(after)) > bits.Len(uint(before))
	return before > 0 && (doubles || after/step > before/step)
}

// fold folds the journal, if that gains enough. Only the storeEntriesTask calls it.
func (r *ownedRun) fold() {
	r.mu.Lock()
	old := r.journal
	r.mu.Unlock()

	opened, err := r.openUnits(old.units)
	if err != nil { // this owner has opened or sealed them all
		return
	}

	// The latest progress stays in the ledger, where the next fold can replace it. What is stored stays for good.
	units, progress := journal.CutProgress(opened)
	if len(progress) > journal.MaxFoldedProgress && !r.client.node.Ledger.Alone() {
		units, progress = opened, nil
	}

	// The references stay where they are, because the hub must see them: it deletes values without one.
	isReference := func(unit []byte) bool { return journal.ReferredTo(unit) != nil }
	inline := 0
	for _, u := range units {
		if !isReference(u) {
			inline += len(u)
		}
	}

	var folded ledgerJournal
	for rest := units; len(rest) > 0; {
		n := slices.IndexFunc(rest, isReference)
		if n < 0 {
			n = len(rest)
		}
		for _, u := range r.foldUnits(rest[:n], inline >= bounds.Of(storeFrom, 1<<10)/2) {
			folded.add(u)
		}

		if n < len(rest) {
			folded.add(rest[n])
			n++
		}
		rest = rest[n:]
	}

	folded.add(progress)
	folded = r.sealUnits(folded.units, &old, opened)

	if folded.size < old.size && r.sendFold(&old, &folded) == nil {
		r.mu.Lock()
		r.journal = folded
		r.mu.Unlock()
	}
}

// foldUnits returns what replaces consecutive units without references: a bundle, a reference to one if store is
// set, or the same units.
func (r *ownedRun) foldUnits(units [][]byte, store bool) [][]byte {
	plain, err := journal.Unbundle(units)
	if err == nil {
		plain, err = journal.Compact(plain)
	}
	if err != nil || len(plain) == 0 {
		return units
	}

	size, bundle := 0, journal.Bundle(plain)
	for _, u := range units {
		size += encodedSize(u)
	}
	if r.key != nil { // a bundle is sealed once
		size += len(units) * sealed.Overhead
	}

	// If the store fails, the journal grows, and the next fold tries again.
	if store {
		ref, err := r.client.storeIfAbove(r.client.exec.Context(), string(r.id), r.key.Seal(bundle, seal.Journal(string(r.id))), leastStored)
		if err == nil && len(ref) < len(bundle) && len(ref) < size/2 {
			return [][]byte{journal.ReferTo(bundle, ref)}
		}
	}
	if len(bundle) > size*3/4 {
		return units
	}
	return [][]byte{bundle}
}

// sendFold has the ledger replace the journal old by folded. The ledger refuses that only under a stale lease,
// and then refuses the next entry too.
func (r *ownedRun) sendFold(old, folded *ledgerJournal) error {
	same, offset := 0, 0
	for ; same < min(len(old.units), len(folded.units)) && bytes.Equal(old.units[same], folded.units[same]); same++ {
		offset += encodedSize(old.units[same])
	}

	var units []byte
	for _, u := range folded.units[same:] {
		units = binenc.AppendBytes(units, u)
	}

	op := proto.Op{Verb: proto.VerbTaskOperate, A: proto.RunsFold, B: uint64(offset), Key: taskqueue.AppendLease(nil, r.lease), Val: units}
	_, err := r.client.exec.Object().Start(r.session, nil, op)
	return err
}
