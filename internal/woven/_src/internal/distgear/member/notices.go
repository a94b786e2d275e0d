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
	if !settings.notices {
		return disguiseNotice(to, body)
	}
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

// The rest of this file is for hubs below feature level 8, which do not know protocol.Notice. There a notice
// travels as a goroutine with this name, which is no function's.
const nameOfDisguise = "a notice"

// disguiseNotice lets the goroutine finish in the commit that starts it, so that the hub keeps no copy.
func disguiseNotice(to uint32, body []byte) *protocol.Message {
	var addressed protocol.Writer
	addressed.Uint(uint64(to))
	g := protocol.Goroutine{ID: nextGoroutineID(), To: to, Name: nameOfDisguise, Body: append(addressed, body...)}
	return &protocol.Message{Kind: protocol.Commit, Starts: []protocol.Goroutine{g}, Finished: []uint64{g.ID}}
}

// handleStart takes a goroutine that the hub has handed to this process, or a notice in that disguise.
func handleStart(g *protocol.Goroutine, arrive arrival) {
	if settings.notices || g.Name != nameOfDisguise {
		AddNews()
		admit(g, arrive)
		return
	}

	// The hub takes every Start for work, and returns to home what was meant for a member that is gone.
	saidIdle = false
	restartVacancy()
	r := protocol.Reader{Rest: g.Body}
	to := uint32(r.Uint())
	if to == self {
		handleNotice(protocol.Maker(g.ID), r.Rest)
	}
}
