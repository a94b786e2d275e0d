package member

// This file carries a member's requests for files to home, and home's answers back. Home uses the same way to
// have a member close its duplicate of a file, or run a command. Both requests and answers are notices.

import (
	"internal/distgear/lite"
	"internal/distgear/protocol"
	"internal/runtime/atomic"
	"runtime"
)

// These are set by package syscall. They run at home, on goroutines of their own.
var (
	ServeRequest func(from uint32, request []byte) (answer []byte)
	CloseFilesOf func(process uint32)
)

// CloseDuplicate is set by package internal/poll. It runs in a member, on a goroutine of its own.
var CloseDuplicate func(object uint64)

// A requestTable has the requests of this process that have no answer yet. A goroutine waits for each of them, and
// each has gone to a process that is not known to be gone.
type requestTable struct {
	open   map[uint64]*openRequest
	lastID uint64
}

type openRequest struct {
	to       uint32
	answered uint32 // a semaphore
	answer   []byte
}

var requests = requestTable{open: map[uint64]*openRequest{}}

// begin returns a new request, and the notice that the caller must send for it.
func (t *requestTable) begin(to uint32, content []byte) (request *openRequest, body []byte) {
	t.lastID++
	request = &openRequest{to: to}
	t.open[t.lastID] = request

	w := protocol.Writer{noticeRequest}
	w.Uint(t.lastID)
	return request, append(w, content...)
}

// complete wakes the goroutine that has asked.
func (t *requestTable) complete(id uint64, answer []byte) {
	request := t.open[id]
	delete(t.open, id)
	request.answer = append([]byte(nil), answer...)
	runtime.DGUnpark(&request.answered)
}

// abandon completes the requests to a process that is gone. All its answers have come before that news.
func (t *requestTable) abandon(process uint32) {
	for id, request := range t.open {
		if request.to == process {
			t.complete(id, nil)
		}
	}
}

// news counts the occasions on which this process may have learnt that a file has changed.
// Every synchronisation with another process is one, since it begins with a message.
var news atomic.Uint64

// News returns a number that changes before any goroutine can know of a change of a file.
func News() uint64 { return news.Load() }

// AddNews changes that number, and returns it.
//
//go:nosplit
func AddNews() uint64 { return news.Add(1) }

// AskHome sends a request, and releases the lock while it waits for the answer. If the request has an
// effect, the hub learns that first.
func AskHome(request []byte, hasEffect bool) []byte {
	if hasEffect {
		untrackedFileEffect("changed a file directly")
	}

	lock()
	defer unlock()

	if hasEffect {
		currentFamily().avoidDeed("changed a file directly")
		endBurst()
	}

	var seen []protocol.Goroutine
	if t := currentTask(); hasEffect && t != nil && !t.family.reported {
		t.family.expose(describeDeed("changed a file directly"))
		seen = append(seen, t.family.report())
	}
	open, body := requests.begin(protocol.Home, request)

	// The file may be standard output, so an effect must not overtake what has been printed. No request overtakes a write.
	if hasEffect && len(draft.output) > 0 || behind.inDraft {
		draft.message.Seen = append(draft.message.Seen, seen...)
		draft.notices = append(draft.notices, newNotice(protocol.Home, body))
		commitNow()
	} else {
		if seen != nil {
			send(&protocol.Message{Kind: protocol.Commit, Seen: seen})
		}
		sendNotice(protocol.Home, body)
	}

	park(&open.answered)
	return open.answer
}

// CloseDuplicateIn runs at home, and returns when a member has run CloseDuplicate or is gone. With Call, the loss
// of that member would end the program.
func CloseDuplicateIn(process uint32, object uint64) {
	request := protocol.Writer{duplicateRequest}
	request.Uint(object)
	askMember(process, request)
}

// The kinds of home's requests to a member.
const (
	duplicateRequest byte = iota
	commandRequest
)

// askMember returns nil if the member is gone. The caller does not hold the lock.
func askMember(process uint32, request []byte) (answer []byte) {
	lock()
	defer unlock()

	if !lite.Contains(peers.ready, process) {
		return nil
	}

	open, body := requests.begin(process, request)
	sendNotice(process, body)
	park(&open.answered)
	return open.answer
}

// serveRequest runs on a goroutine of its own: a system call may block, and must not hold the lock.
func serveRequest(from uint32, id uint64, request []byte) {
	answer := protocol.Writer{noticeAnswer}
	answer.Uint(id)
	switch {
	case atHome:
		answer = append(answer, ServeRequest(from, request)...)
	case request[0] == commandRequest:
		answer = append(answer, ServeCommand(request[1:])...)
	default:
		CloseDuplicate((&protocol.Reader{Rest: request[1:]}).Uint())
	}

	lock()
	sendNotice(from, answer)
	unlock()
}

// InformAll sends this process's changes to all others, although none waits for them. The caller does not hold the lock.
func InformAll() {
	lock()
	wakeAll()
	commitWithin(eventually)
	unlock()
}

// RequireHome does not return in a member: the goroutine starts again at home, or the program ends.
// The message says that it uses what "of another process". A goroutine that starts again releases the
// lock, and sleeps here for ever.
func RequireHome(what string) {
	if runtime.DGInMember() {
		lock()
		misplaced(protocol.Home, what)
	}
}
