package member

// This file carries notices: what the processes tell each other on behalf of Go's tools.
//
// A notice travels like a goroutine, in a Start, which the hub hands to one process only. It needs
// no commit, so no goroutine has had an effect by it.

import "internal/distgear/protocol"

// noticeName tells a notice from a goroutine.
const noticeName = "a notice"

// The kinds of notices.
const (
	noticeProfileRate byte = iota + 1
	noticeSamples
	noticeStacksWanted
	noticeStacks
)

// sendNotice sends a notice at once. It counts as finished, so the hub keeps no copy.
func sendNotice(to uint32, kind byte, content []byte) {
	var body protocol.Writer
	body.Uint(uint64(to))
	body.Byte(kind)
	body = append(body, content...)

	notice := protocol.Goroutine{ID: nextGoroutineID(), To: to, Name: noticeName, Body: body}
	send(&protocol.Message{Kind: protocol.Commit, Starts: []protocol.Goroutine{notice}, Finished: []uint64{notice.ID}})
	write()
}

// takeNotice reads what sendNotice has sent.
func takeNotice(notice *protocol.Goroutine) {
	r, from := protocol.Reader{Rest: notice.Body}, protocol.Maker(notice.ID)
	if uint32(r.Uint()) != self {
		return // the hub returns to home what was meant for a member that is gone
	}

	switch r.Byte() {
	case noticeProfileRate:
		followProfileRate(int(r.Uint()))
	case noticeSamples:
		takeSamples(from, &r)
	case noticeStacksWanted:
		sendStacks()
	case noticeStacks:
		takeStacks(from, r.Rest)
	}
}
