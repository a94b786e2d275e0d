package transport

import "sync/atomic"

// Counters counts the traffic of an endpoint with all its peers.
type Counters struct {
	MessagesSent, MessagesReceived atomic.Uint64
	BytesSent, BytesReceived       atomic.Uint64

	Overloaded  atomic.Uint64 // commands that a full link refused
	TimedOut    atomic.Uint64 // commands without a report in time
	PeerEnded   atomic.Uint64 // commands whose destination's session ended first
	Reconnected atomic.Uint64

	Direct atomic.Int64 // direct connections in use now
}

func (c *Counters) countSent(data []byte) {
	c.MessagesSent.Add(1)
	c.BytesSent.Add(uint64(len(data)))
}

// Usage returns the number of links to live peers, and of the commands in flight on them.
func (e *Endpoint) Usage() (links, inFlight int) {
	for _, l := range e.allLinks() {
		l.mu.Lock()
		if l.endedAt == 0 {
			links++
			inFlight += l.used
		}
		l.mu.Unlock()
	}
	return links, inFlight
}
