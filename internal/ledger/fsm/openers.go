package fsm

// openers is the set of sessions that have an object open, with their handles. Most objects are
// open in one session, which needs no allocation.
type openers struct {
	ses    *session
	more   map[*session]uint32 // the others; nil: none
	handle uint32              // of ses
}

// handleOf returns the session's handle for the object, or 0.
func (p *openers) handleOf(ses *session) uint64 {
	if p.ses == ses && ses != nil {
		return uint64(p.handle)
	}
	return uint64(p.more[ses])
}

// addOpener records a session's handle, which is at most proto.MaxHandles.
func (p *openers) addOpener(ses *session, handle uint64) {
	switch {
	case p.ses == nil:
		p.ses, p.handle = ses, uint32(handle)
	case p.more == nil:
		p.more = map[*session]uint32{ses: uint32(handle)}
	default:
		p.more[ses] = uint32(handle)
	}
	ses.open++
}

// removeOpener forgets a session.
func (p *openers) removeOpener(ses *session) {
	if p.ses == ses {
		p.ses, p.handle = nil, 0
	} else {
		delete(p.more, ses)
		if len(p.more) == 0 {
			p.more = nil
		}
	}
	ses.open--
}

// numOpeners returns the number of sessions.
func (p *openers) numOpeners() int {
	if p.ses != nil {
		return 1 + len(p.more)
	}
	return len(p.more)
}

// eachOpener calls f with every session and its handle, in any order.
func (p *openers) eachOpener(f func(ses *session, handle uint64)) {
	if p.ses != nil {
		f(p.ses, uint64(p.handle))
	}
	for ses, h := range p.more {
		f(ses, uint64(h))
	}
}
