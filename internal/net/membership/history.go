package membership

import "time"

// A hub that was restored from a backup has the same Stamp.Hub as before, but not the same past. Its
// term may be lower, and so may the version of its view. The node finds out by the ledger's time: a
// term of the same history begins after everything that earlier terms have stored.

// fromDeposedHub reports whether an answer comes from a hub that another has replaced. A hub that
// was paused may not know that yet. But such a hub cannot renew a session for long, so a lower term
// that still answers a whole time-to-live after the lease has ended is that of a restored hub.
func (b *beater) fromDeposedHub(st Stamp, q *request) bool {
	s := b.session
	sinceLease := q.sent.Sub(s.start) - time.Duration(s.leaseEnd.Load())
	return st.Hub == b.hub && st.Term < b.term && sinceLease < s.TTL()
}

// followHistory records the stamp of an answer that has granted or renewed the session. It reports
// whether the ledger lacks something that this node has seen in it.
func (b *beater) followHistory(st Stamp) (lost bool) {
	switch {
	case b.hub == 0:
	case st.Hub != b.hub:
		lost = true
	case st.Term != b.term:
		lost = st.Term < b.term || st.Began != 0 && st.Began < b.stored
	}

	if lost {
		b.stored = 0
		b.session.cfg.OnOtherHistory()
	}
	b.term, b.stored = st.Term, max(b.stored, st.Stored)
	b.session.level.Store(uint32(st.Level))
	b.session.isUnstored.Store(st.Unstored)
	return lost
}

// rejoinRestored handles a beat that a restored hub has confirmed. The session goes on, but the hub
// needs the node's kinds again, and the node a new view. A join brings both.
func (b *beater) rejoinRestored(beat *request) (sendNow bool) {
	s := b.session
	s.cfg.Logger.Warn("the hub lacks changes that this node has seen: it was restored from a backup", "node", s.cfg.Name)
	s.renewLease(beat.sent)

	b.joined, b.omitKnown = false, true
	s.updateStatus(func(st *status) { st.joined = false })
	return true
}
