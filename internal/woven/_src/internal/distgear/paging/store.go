package paging

// This file is home's side of the run's store. The key of an entry begins with the prefix of its
// map, and that of a page with a zero byte.

import (
	"internal/distgear/lite"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"runtime"
)

const (
	writeSize = lite.KeptBuffer * 3 / 4 // bytes of changes in one request
	scanSize  = 192 << 10               // bytes of one answer: what a socket takes at once

	// retryFullAfter is the pause before a write that the hub had no room for is repeated.
	retryFullAfter = 500_000_000 // ns

	// writeNumber is the Count of every write, since only one is under way.
	writeNumber = 0
)

// A storeClient is used at home only. Goroutines within an operation or an eviction send requests and wait;
// the link's goroutine takes the answers, and repeats a write that was refused.
//
// Either one write is under way, or any number of reads, never both: reads and writes may take
// different ways to the store, and a write is not atomic.
type storeClient struct {
	prefixes uint64                // the number of maps that have got one
	lastRead uint64                // reads are numbered from 1
	reads    map[uint64]*storeRead // without an answer, by number
	spare    []byte                // for the next large answer

	changes protocol.Writer // not sent yet
	writing protocol.Writer // sent, and not confirmed yet
	version uint64          // counts the changes
	retryAt int64           // when writing is sent again; 0 unless the hub has refused it
	wasFull bool            // the user has been told that the hub refuses it
}

var store storeClient

// A storeRead is a request for records. At most one goroutine waits for it.
type storeRead struct {
	answer    []byte
	version   uint64 // store.version when it was sent
	semaphore uint32
}

// nextPrefix returns a string that begins no other, and whose last byte can be incremented.
func (c *storeClient) nextPrefix() string {
	c.prefixes++
	var w protocol.Writer
	w.Uint(c.prefixes)
	return string(w)
}

func endOfPrefix(prefix string) string {
	b := []byte(prefix)
	b[len(b)-1]++
	return string(b)
}

func pageKey(number uint64) string { return "\x00" + bigEndian(number) }

func (c *storeClient) isBusy() bool { return len(c.reads)+len(c.writing) > 0 }

// beginRead sends a request, whose answer sees all earlier changes. It may release the lock.
func (c *storeClient) beginRead(request []byte) *storeRead {
	c.flush()
	if c.reads == nil {
		c.reads = map[uint64]*storeRead{}
	}
	read := &storeRead{version: c.version}
	c.lastRead++
	c.reads[c.lastRead] = read
	member.Send(&protocol.Message{Kind: protocol.Store, Count: c.lastRead, Body: request})

	// Other goroutines are likely to ask too, and then all requests go together.
	if len(c.reads) == 1 {
		member.Flush()
	} else {
		runtime.DGWakeLinkWhen(runtime.DGAllIdle)
	}
	return read
}

// wait returns the answer, at a time when the residents are not hidden. It releases the lock.
func (read *storeRead) wait() []byte {
	member.Park(&read.semaphore)
	gate.awaitResidents()
	return read.answer
}

// getRecord returns the record of a key, or nil. It releases the lock.
func (c *storeClient) getRecord(key string) []byte {
	w := append(make(protocol.Writer, 0, len(key)+wordSize), protocol.StoreGet)
	w.Text(key)
	if r := (protocol.Reader{Rest: c.beginRead(w).wait()}); r.Bool() {
		return r.Bytes()
	}
	return nil
}

// getPages returns the records of pages, and nil for those that have none. It releases the lock.
func (c *storeClient) getPages(numbers []uint64) (records [][]byte) {
	w := protocol.Writer{protocol.StoreGet}
	for _, number := range numbers {
		w.Text(pageKey(number))
	}
	r := protocol.Reader{Rest: c.beginRead(w).wait()}
	records = make([][]byte, len(numbers))
	for i := range records {
		if r.Bool() {
			records[i] = r.Bytes()
		}
	}
	return records
}

// beginScan asks for keys and records in turn. The caller may give the answer back to store.spare.
// It may release the lock.
func (c *storeClient) beginScan(from string, exclusive bool, before string, limit int) *storeRead {
	w := protocol.Writer{protocol.StoreScan}
	w.Text(from)
	w.Bool(exclusive)
	w.Text(before)
	w.Uint(uint64(limit))
	w.Uint(scanSize)
	return c.beginRead(w)
}

// change notes a change. It does not wait: the caller goes on with sendChangesIfMany.
func (c *storeClient) change(change byte, prefix, key string, record []byte) {
	c.version++
	w := &c.changes
	if len(*w) == 0 {
		w.Byte(protocol.StoreWrite)
	}
	w.Byte(change)
	w.Uint(uint64(len(prefix) + len(key)))
	*w = append(append(*w, prefix...), key...)
	if change == protocol.StorePut {
		w.Bytes(record)
	}
}

// sendChangesIfMany bounds the memory that changes take. It may release the lock.
func (c *storeClient) sendChangesIfMany() {
	if len(c.changes) >= writeSize {
		c.sendChanges()
	}
}

// sendChanges sends the changes as one write, and does not wait for its answer. It may release the lock.
func (c *storeClient) sendChanges() {
	for c.mustWaitToWrite() {
		gate.await()
	}
	if len(c.changes) > 0 {
		c.writing, c.changes = c.changes, c.writing // the empty buffer is used again
		c.sendWrite()
	}
}

func (c *storeClient) mustWaitToWrite() bool {
	if len(c.writing) > 0 {
		return true // even without further changes: store.flush relies on that
	}

	// No write overlaps a read, not even one that was made ahead and is of no use now.
	return len(c.changes) > 0 && len(c.reads) > 0
}

func (c *storeClient) sendWrite() {
	member.Send(&protocol.Message{Kind: protocol.Store, Count: writeNumber, Body: c.writing})
	member.Flush()
}

// flush waits until the store has all changes. It may release the lock.
func (c *storeClient) flush() {
	for len(c.changes)+len(c.writing) > 0 {
		c.sendChanges()
	}
}

// handleAnswer runs on the link's goroutine, and wakes the goroutines that the answer lets go on.
func (c *storeClient) handleAnswer(m *protocol.Message) {
	r := protocol.Reader{Rest: m.Body}
	switch status := r.Byte(); {
	case status == protocol.StoreFull:
		if !c.wasFull {
			runtime.DGWriteMessage([]byte("distgear: paged maps wait until the hub has space: " + r.Text() + "\n"))
		}
		c.wasFull = true
		c.retryAt = runtime.DGNow() + retryFullAfter
	case status != protocol.StoreDone:
		fail("the hub cannot keep paged maps: " + r.Text())
	case m.Count == writeNumber:
		c.writing = lite.Emptied(c.writing)
		c.wasFull = false
		gate.wake()
	default:
		read := c.reads[m.Count]
		delete(c.reads, m.Count)
		if len(c.reads) == 0 && len(c.changes) > 0 {
			gate.wake() // a write may have waited for the last read
		}

		// The answer is copied, because the message lies in the link's inbox.
		if len(r.Rest) > scanSize/4 {
			read.answer, c.spare = c.spare, nil
		}
		read.answer = append(read.answer, r.Rest...)
		runtime.DGUnpark(&read.semaphore)
	}
}

func (c *storeClient) retryWriteIfDue(now int64) {
	if c.retryAt != 0 && c.retryAt <= now {
		c.retryAt = 0
		c.sendWrite()
	}
}
