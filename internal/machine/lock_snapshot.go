package machine

import (
	"encoding/binary"
	"slices"

	"github.com/distgear/distgear/internal/base/binenc"
)

const lockVersion = 1

// AppendBinary appends the state to b. Equal states append equal bytes.
func (l *Lock) AppendBinary(b []byte) []byte {
	b = append(b, lockVersion)
	b = binary.AppendUvarint(b, uint64(l.contentions))

	b = binary.AppendUvarint(b, uint64(len(l.grants)))
	for i := range l.grants {
		h := &l.grants[i]
		b = binary.AppendUvarint(b, uint64(h.session))
		b = binary.AppendUvarint(b, h.token)
		b = binary.AppendVarint(b, h.since)
		b = append(b, byte(h.mode)|bit(h.recalled)<<2|bit(h.tryPending)<<3)
	}

	b = binary.AppendUvarint(b, uint64(len(l.queue)))
	for i := range l.queue {
		w := &l.queue[i]
		b = binary.AppendUvarint(b, uint64(w.session))
		b = binary.AppendUvarint(b, w.req)
		b = binary.AppendVarint(b, w.since)
		b = append(b, byte(w.mode)|bit(w.try)<<2)
	}

	b = binary.AppendUvarint(b, uint64(len(l.waiters)))
	for i := range l.waiters {
		w := &l.waiters[i]
		b = binary.AppendUvarint(b, uint64(w.session))
		b = binary.AppendUvarint(b, w.ticket)
		b = binary.AppendVarint(b, w.since)
		b = binary.AppendUvarint(b, uint64(w.cond))
		b = binenc.AppendBool(b, w.notified)
	}
	return b
}

func bit(v bool) byte {
	if v {
		return 1
	}
	return 0
}

// ParseLock decodes the output of Lock.AppendBinary, which must be all of b, or returns
// ErrMalformed. It does not retain b.
func ParseLock(b []byte) (*Lock, error) {
	r := binenc.NewReader(b)
	l := &Lock{}
	if r.Byte() != lockVersion {
		return nil, ErrMalformed
	}

	l.contentions = r.Uint32()
	for range r.Count(4) {
		h := lockGrant{session: Session(r.Uvarint()), token: r.Uvarint(), since: r.Varint()}
		f := r.Flags(1<<4 - 1)
		h.mode, h.recalled, h.tryPending = Mode(f&3), f&4 != 0, f&8 != 0
		l.grants = append(l.grants, h)
	}

	for range r.Count(4) {
		w := lockRequest{session: Session(r.Uvarint()), req: r.Uvarint(), since: r.Varint()}
		f := r.Flags(1<<3 - 1)
		w.mode, w.try = Mode(f&3), f&4 != 0
		l.queue = append(l.queue, w)
	}

	for range r.Count(4) {
		w := condWaiter{session: Session(r.Uvarint()), ticket: r.Uvarint(), since: r.Varint(), cond: r.Uint32()}
		if w.notified = r.Bool(); w.notified {
			l.notified++
		}
		l.waiters = append(l.waiters, w)
	}

	if !r.End() || l.brokenInvariant() != "" {
		return nil, ErrMalformed
	}
	l.grants, l.queue, l.waiters = slices.Clip(l.grants), slices.Clip(l.queue), slices.Clip(l.waiters)
	return l, nil
}

// brokenInvariant describes the first invariant that does not hold, or returns "".
func (l *Lock) brokenInvariant() string {
	sessions := make(map[Session]lockRequest, len(l.grants)+len(l.queue)) // a holder has the zero request
	tokens := make(map[uint64]bool, len(l.grants))
	for i, h := range l.grants {
		_, twice := sessions[h.session]
		switch {
		case h.session == 0 || h.token == 0 || !h.mode.valid():
			return "a grant without session, token or mode"
		case twice || tokens[h.token]:
			return "two grants of one session or token"
		case i > 0 && (h.mode == Write || l.grants[0].mode == Write):
			return "a writer is not alone"
		}
		sessions[h.session], tokens[h.token] = lockRequest{}, true
	}

	for i, w := range l.queue {
		_, twice := sessions[w.session]
		switch {
		case w.session == 0 || !w.mode.valid():
			return "a want without session or mode"
		case twice:
			return "two places of one session, or a place beside a grant"
		case i > 0 && w.try && !l.queue[i-1].try:
			return "a try behind a want"
		}
		sessions[w.session] = w
	}

	if len(l.queue) > 0 {
		if l.canGrant(l.queue[0].mode) {
			return "the first is not granted"
		}
		for _, h := range l.grants {
			if l.queue[0].try && !h.tryPending {
				return "a try, and the holder was not asked"
			}
			for _, w := range l.queue {
				if !w.try && (w.mode == Write || h.mode == Write) && !h.recalled {
					return "a want, and the holder was not asked"
				}
			}
		}
	}

	type id struct {
		s Session
		t uint64
	}
	waits := make(map[id]bool, len(l.waiters))
	notified := uint32(0)
	for _, w := range l.waiters {
		if w.session == 0 || waits[id{w.session, w.ticket}] {
			return "a waiter without session, or two of one ticket"
		}
		waits[id{w.session, w.ticket}] = true
		if p, ok := sessions[w.session]; w.notified && (!ok || p.mode == Read || p.try) {
			return "a notified waiter without a place"
		}
		if w.notified {
			notified++
		}
	}
	if notified != l.notified {
		return "the notified waiters are miscounted"
	}
	return ""
}
