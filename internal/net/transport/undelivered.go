package transport

import (
	"strconv"
	"strings"

	"github.com/distgear/distgear/internal/net/transport/wire"
)

// When a process dies, its connection breaks and its subject loses its subscriber at once, long
// before its session is over. If a message to that subject has a reply subject, the server answers
// there that it found no subscriber. The commands in the message never ran. The endpoint reports
// that, so their callers can choose another node.
//
// Each command travels in exactly one message, because only requests for its outcome are repeated.
// So messages are numbered, and each slot records the number of its message. A message that was
// written to a direct connection is not tracked when it is resent: it may have arrived.

// message is a message that is ready to be sent.
type message struct {
	data   []byte
	number uint32 // 0: it is not tracked
}

// tracksDelivery reports whether the command fails at once if its message is not delivered. Commands
// that no other node can serve wait for the end of the destination's session instead, because it may
// reconnect. These are undos, requests for the outcome of an earlier attempt, internal requests
// between nodes (kinds that begin with "_"), and commands to the hub.
func (e *Endpoint) tracksDelivery(to ID, c *wire.Command) bool {
	return to != Hub && e.cfg.ID != Hub && c.Flags&wire.Undo == 0 && !c.Owner.Attach && !strings.HasPrefix(c.Kind, "_")
}

// trackLocked returns the number of the message being filled, and assigns one if it has none.
func (l *link) trackLocked() uint32 {
	if l.number == 0 {
		l.lastNumber = max(l.lastNumber+1, 1) // it may wrap around
		l.number = l.lastNumber
	}
	return l.number
}

// publish sends a message. An error loses its frames; a source that misses an outcome asks for it.
func (l *link) publish(m message) {
	data := l.sealMessage(m.data)
	l.endpoint.Counters.countSent(data)

	if m.number == 0 {
		_ = l.endpoint.cfg.Conn.Publish(l.subject, data)
	} else {
		var space [96]byte
		reply := strconv.AppendUint(append(space[:0], l.replyPrefix...), uint64(m.number), 16)
		_ = l.endpoint.cfg.Conn.PublishTracked(l.subject, string(reply), data)
	}
	l.recycleBuffer(m.data)
}

// handleUndelivered handles the server's notice that a message had no subscriber. suffix is
// "<destination>.<message number>", both in hexadecimal.
func (e *Endpoint) handleUndelivered(suffix string) {
	life, number, _ := strings.Cut(suffix, ".")
	to, err := strconv.ParseUint(life, 16, 64)
	n, err2 := strconv.ParseUint(number, 16, 32)
	if l := (*e.links.Load())[ID(to)]; l != nil && err == nil && err2 == nil && n != 0 {
		l.reportUndelivered(uint32(n), e.now())
	}
}

// reportUndelivered reports the commands of a message as never ran, and frees their slots.
func (l *link) reportUndelivered(number uint32, now int64) {
	cause := wire.Error{Message: "its node is gone"}
	if l.endpoint.cfg.Gone != nil {
		cause = *l.endpoint.cfg.Gone
	}

	var deliveries []delivery
	l.mu.Lock()
	for i := range l.slots.length {
		if s := l.slots.at(i); s.inUse && s.message == number {
			if s.receiver != nil {
				e := cause // each receiver may keep its copy
				deliveries = append(deliveries, delivery{s.receiver, wire.Report{Outcome: wire.NeverRan, Over: true, Late: s.reportedUnknown, Error: &e}})
			}
			l.freeLocked(i)
		}
	}
	l.mu.Unlock()

	l.doubtedAt.Store(now)
	for _, d := range deliveries {
		d.to.Report(d.rep)
	}
}

// notArrived is a destination's error for a command that was lost on the way. Sources recognize
// the text, also from other releases, so it must not change.
const notArrived = "the command did not arrive"

// WasLost reports whether r says that its command was lost on the way. The command never ran, and
// may be sent again.
func WasLost(r *wire.Report) bool {
	return r.Outcome == wire.NeverRan && r.Error != nil && r.Error.Message == notArrived
}

// flagLostLocked gives a tracked command that was lost on the way, as when a hub stops, the flags
// of an undelivered one, so that its caller sends it again.
//
// The destination cannot set the flags, since it does not know what was lost: on a request for the
// outcome of an earlier attempt, they would claim that the attempt never ran.
func (l *link) flagLostLocked(ref Ref, cause *wire.Error) {
	gone := l.endpoint.cfg.Gone
	if s := l.findLocked(ref); s != nil && s.message != 0 && gone != nil && cause != nil && cause.Message == notArrived {
		cause.Flags |= gone.Flags
	}
}
