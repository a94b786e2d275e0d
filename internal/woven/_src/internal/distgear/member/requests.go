package member

// This file carries a member's requests for files to home, and home's answers back. Home uses the same way to
// have a member close its duplicate of a file.
//
// Both travel like goroutines, in a Start, which the hub hands to one process only. Call would not
// do: it works through shared memory, so the hub would keep every file.

import (
	"internal/distgear/protocol"
	"internal/runtime/atomic"
	"runtime"
)

// The names that tell requests and answers from goroutines.
const (
	requestName = "a request for a file"
	answerName  = "an answer about a file"
)

// These are set by package syscall. They run at home, on goroutines of their own.
var (
	ServeRequest func(from uint32, request []byte) (answer []byte)
	CloseFilesOf func(process uint32)
)

// CloseDuplicate is set by package internal/poll. It runs in a member, on a goroutine of its own.
var CloseDuplicate func(object uint64)

type openRequest struct {
	answered uint32 // a semaphore
	answer   []byte
}

var (
	openRequests = map[uint64]*openRequest{}

	// news counts the occasions on which this process may have learnt that a file has changed.
	// Every synchronisation with another process is one, since it begins with a message.
	news atomic.Uint64
)

// News returns a number that changes before any goroutine can know of a change of a file.
func News() uint64 { return news.Load() }

// AddNews changes that number, and returns it.
//
//go:nosplit
func AddNews() uint64 { return news.Add(1) }

// AskHome sends a request, and releases the lock while it waits for the answer. If the request has an
// effect, the hub learns that together with it.
func AskHome(request []byte, hasEffect bool) []byte {
	if hasEffect {
		untrackedFileEffect("changed a file directly")
	}

	lock()
	defer unlock()

	open, m := newRequest(protocol.Home, request)
	if t := currentTask(); hasEffect && t != nil {
		if !t.family.reported {
			t.family.expose(describeDeed("changed a file directly"))
			m.Seen = []protocol.Goroutine{t.family.report()}
		}
	}

	// The file may be standard output, so an effect must not overtake what has been printed.
	if hasEffect && len(draft.output) > 0 {
		draft.message.Starts = append(draft.message.Starts, m.Starts...)
		draft.message.Seen = append(draft.message.Seen, m.Seen...)
		commitNow()
	} else {
		send(&m)
		write()
	}

	park(&open.answered)
	return open.answer
}

// CloseDuplicateIn runs at home, and returns when a member has run CloseDuplicate or is gone. With Call, the loss
// of that member would end the program.
func CloseDuplicateIn(process uint32, object uint64) {
	lock()
	defer unlock()

	var request protocol.Writer
	request.Uint(object)
	open, m := newRequest(process, request)
	send(&m)
	write()
	park(&open.answered)
}

func newRequest(to uint32, request []byte) (*openRequest, protocol.Message) {
	id, open := nextGoroutineID(), new(openRequest)
	openRequests[id] = open
	return open, protocol.Message{Kind: protocol.Commit, Starts: []protocol.Goroutine{{ID: id, To: to, Name: requestName, Body: request}}}
}

// handleStart takes what the hub has handed to this process.
func handleStart(g *protocol.Goroutine) {
	switch g.Name {
	case requestName:
		saidIdle = false // the hub takes every Start for work
		if protocol.Maker(g.ID) == self {
			completeRequest(g.ID, nil) // the member is gone
		} else {
			go serveRequest(g.ID, append([]byte(nil), g.Body...))
		}
	case answerName:
		saidIdle = false
		takeAnswer(g)
	case noticeName:
		saidIdle = false
		takeNotice(g)
	default:
		AddNews()
		admit(g)
	}
}

// serveRequest runs on a goroutine of its own: a system call may block, and must not hold the lock.
func serveRequest(id uint64, request []byte) {
	from, m := protocol.Maker(id), protocol.Message{Kind: protocol.Commit}
	var answer []byte
	if isHome() {
		answer = ServeRequest(from, request)
	} else {
		CloseDuplicate((&protocol.Reader{Rest: request}).Uint())
		m.Finished = []uint64{id}
	}

	var body protocol.Writer
	body.Uint(id)
	body.Bytes(answer)

	lock()
	m.Starts = []protocol.Goroutine{{ID: nextGoroutineID(), To: from, Name: answerName, Body: body}}
	send(&m)
	write()
	unlock()
}

func takeAnswer(g *protocol.Goroutine) {
	// The hub keeps what it hands to a member, like a goroutine, until it is finished.
	if !isHome() {
		send(&protocol.Message{Kind: protocol.Commit, Finished: []uint64{g.ID}})
	}

	r := protocol.Reader{Rest: g.Body}
	completeRequest(r.Uint(), r.Bytes())
}

// completeRequest wakes the goroutine that has asked.
func completeRequest(id uint64, answer []byte) {
	open := openRequests[id]
	if open == nil {
		return // the hub returns to home what was meant for a member that is gone
	}
	delete(openRequests, id)
	open.answer = append([]byte(nil), answer...)
	runtime.DGUnpark(&open.answered)
}

// InformAll sends this process's changes to all others, although none waits for them. The caller does not hold the lock.
func InformAll() {
	lock()
	wakeAll()
	commitWithin(eventually)
	unlock()
}

// closeFilesOf closes at home what a member that is gone had open.
func closeFilesOf(process uint32) {
	if isHome() && CloseFilesOf != nil {
		go CloseFilesOf(process)
	}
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
