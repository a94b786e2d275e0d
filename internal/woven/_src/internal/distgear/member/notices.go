package member

// This file carries notices: what one process tells another about files, or on behalf of Go's tools.
//
// A notice needs no commit, so no goroutine has had an effect by it, and the hub keeps nothing of it. Call would
// not do: it works through shared memory, so the hub would keep every file.

import "internal/distgear/protocol"

// The kinds of notices. The first byte of a body is its kind.
const (
	noticeProfileRate byte = iota + 1
	noticeSamples
	noticeStacksWanted
	noticeStacks
	noticeRequest
	noticeAnswer
	noticeConfirm
	noticeWarning
	noticeProcessors
	noticeCommandEnded
)

// sendNotice sends a notice at once. It is lost if its receiver is gone.
func sendNotice(to uint32, body []byte) {
	send(newNotice(to, body))
	write()
}

// newNotice returns the message for a notice.
func newNotice(to uint32, body []byte) *protocol.Message {
	return &protocol.Message{Kind: protocol.Notice, Process: to, Body: body}
}

// handleNotice acts on a notice. Its body lies in the inbox, and must not be kept.
func handleNotice(from uint32, body []byte) {
	r := protocol.Reader{Rest: body}
	switch r.Byte() {
	case noticeProfileRate:
		followProfileRate(int(r.Uint()))
	case noticeSamples:
		takeSamples(from, &r)
	case noticeStacksWanted:
		sendStacks()
	case noticeStacks:
		takeStacks(from, r.Rest)
	case noticeRequest:
		id := r.Uint()
		go serveRequest(from, id, append([]byte(nil), r.Rest...))
	case noticeConfirm:
		go serveConfirmation(from, r.Uint(), FileID{r.Uint(), r.Uint()})
	case noticeAnswer:
		id := r.Uint()
		requests.complete(id, r.Rest)
	case noticeWarning:
		warn(string(r.Rest))
	case noticeProcessors:
		children.noteProcessors(from, &r)
	case noticeCommandEnded:
		children.noteReport(&r)
	}
}
