package member

// This file is the link to the hub, and the goroutine that serves it.

import (
	"internal/distgear/lite"
	"internal/distgear/placement"
	"internal/distgear/protocol"
	"runtime"
)

const (
	mostRead = 1 << 20 // in one turn of the link's goroutine

	// stuckAfter is how long nothing must have happened before the process looks for a deadlock.
	stuckAfter = 100 * millisecond
)

// A hubLink is the socket that leads to the hub. Any holder of the lock may queue and write messages, but
// only the link's goroutine handles those that arrive.
type hubLink struct {
	fd     int32
	inbox  protocol.Queue // read, and not handled yet
	outbox []byte
	broken bool

	received uint64    // the number of messages
	stuckAt  uint64    // received, when the hub was last told of being stuck
	syncing  []*uint32 // semaphores of the goroutines that wait for a Sync, in order
}

var link hubLink

// serveLink is the link's goroutine. It releases the lock only between its turns and in reportIfStuck,
// so nothing that handles a message may wait for another message.
func serveLink() {
	lock()
	runtime.DGOpenLink(link.fd)

	for checkAt := int64(0); ; {
		before, turn := link.received, runtime.DGStartStopwatch()
		readAll := link.receive()

		now, waking := runtime.DGNow(), int64(0)
		if link.received != before {
			checkAt, waking = now+stuckAfter, placement.MessageCost
		}

		// The deadline is used up. service sets a new one for all that is still to do.
		if schedule.deadline != 0 && schedule.deadline <= now {
			schedule.deadline = 0
			runtime.DGWakeLinkAt(0)
			if now >= checkAt {
				checkAt = now + stuckAfter
				link.reportIfStuck()
			}
		}

		if runtime.DGGotSIGTERM.Load() {
			beginLeaving()
		}
		serveQuit(now)
		service(true)
		chargeTime(waking + turn.Elapsed())
		if now >= renewAt {
			renewLastWords()
		}
		wakeAt(max(checkAt, now+millisecond))
		if !readAll {
			wakeAt(now) // the poller does not report twice what is left
		}

		release()
		runtime.DGAwaitLink()
		lock()
	}
}

// reportIfStuck tells the hub if only a message can make this process go on. The hub reports a deadlock
// once all processes have said so. It may release the lock.
func (l *hubLink) reportIfStuck() {
	if !joined || beginning.awaited > 0 || runtime.DGIsCopy {
		return // the program has not begun, or another copy may come at any time
	}
	if l.stuckAt == l.received {
		return // the hub knows
	}

	// If the runtime has forgotten a goroutine, that must not pass for a deadlock of the program.
	if settings.verify && !hasWork() {
		checkEverything()
	}

	// A goroutine that waits for the lock must not be taken for a blocked one.
	runtime.DGThawMaps()
	runtime.DGUnlock(&mutex.word)
	blocked := runtime.DGAllBlocked()
	lock()

	if blocked && !hasWork() {
		l.stuckAt = l.received
		send(&protocol.Message{Kind: protocol.Stuck, Count: l.received})
	}
}

// receive handles the messages that have arrived, and reports whether it has emptied the socket.
func (l *hubLink) receive() (readAll bool) {
	readAll = l.read()

	// Handling a message may write, and writing may append to the inbox.
	for frame := l.inbox.Next(); frame != nil; frame = l.inbox.Next() {
		var m protocol.Message
		if !m.Parse(frame) {
			die("the hub has sent a malformed message")
		}

		// Answers of the store are outside the hub's one order, so the hub does not count them.
		if m.Kind == protocol.Store {
			Paging.HandleAnswer(&m)
			continue
		}
		l.received++
		handle(&m)
	}

	if l.broken {
		dieWithoutLink()
	}
	return readAll
}

// roomFor returns the capacity of a buffer that grows. One that would do at the size that is kept
// does not get more, or it would be dropped and made again for every commit.
func roomFor(needed, wanted int) int {
	if needed <= lite.KeptBuffer {
		return min(wanted, lite.KeptBuffer)
	}
	return wanted
}

// read appends to the inbox, and reports whether that was all that had arrived.
func (l *hubLink) read() bool {
	for total := 0; total < mostRead; {
		room := l.inbox.Room()
		n, ok := runtime.DGReadLink(room)
		l.inbox.Fill(n)
		books.uncharged.received += int64(n)
		l.broken = l.broken || !ok
		if n < len(room) {
			return true
		}
		total += n
	}
	return false
}

// handle acts on a message. Its Body lies in the inbox, and must not be kept.
func handle(m *protocol.Message) {
	switch m.Kind {
	case protocol.Welcome:
		welcome(m.Process)
	case protocol.Update:
		AddNews()
		arriving.applyFrame(m)
	case protocol.Grant, protocol.Recall, protocol.Invalidate:
		AddNews()
		if m.Key.Object == 0 {
			statistics.handle(m)
		} else {
			handleTokenMessage(m)
		}
	default:
		role.handle(*m)
	}
}

// send queues a message for the next write.
func send(m *protocol.Message) {
	assertLockHeld()
	before := len(link.outbox)
	link.outbox = m.Append(link.outbox)
	noteSent(len(link.outbox) - before)
	if len(link.outbox)-before > protocol.MaxFrame {
		link.outbox = link.outbox[:before] // fail has a message of its own to send
		fail("one entry of a map, or one string in mapped memory, has more than 2 GiB, and cannot be sent to another process")
	}
}

// write sends the queued messages, and keeps the lock even if it waits. It goes on reading meanwhile,
// because the hub may not take more until this process has.
func write() {
	for rest := link.outbox; len(rest) > 0 && !link.broken; {
		n, ok := runtime.DGWriteLink(rest)
		rest = rest[n:]
		if len(rest) == 0 {
			break
		}

		runtime.DGPoll(link.fd, runtime.DGReadable|runtime.DGWritable)
		link.read()
		link.broken = link.broken || !ok
		wakeAt(runtime.DGNow()) // the link's goroutine must handle what was read
	}
	link.outbox = lite.Emptied(link.outbox)
}

// awaitHub releases the lock, and waits until the hub has all that was sent.
func awaitHub() { park(askHub()) }

// askHub returns a semaphore that is released once the hub has all that was sent.
func askHub() *uint32 {
	done := new(uint32)
	link.syncing = append(link.syncing, done)
	send(&protocol.Message{Kind: protocol.Sync})
	write()
	return done
}

// endWaitForHub handles the hub's answer to awaitHub.
func (l *hubLink) endWaitForHub() {
	runtime.DGUnpark(l.syncing[0])
	l.syncing = l.syncing[1:]
}
