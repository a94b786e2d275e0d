package programhub

// This file gives the runs that are not durable their slices of work, and room on disk for their heaps.

import (
	"sync"
	"time"
)

// retryDiskEvery is the pause between attempts to write to a full disk.
const retryDiskEvery = 500 * time.Millisecond

// entryQueue collects the entries that arrive during a slice of work, so that all of them are applied
// before the next slice. If each waited for Server.mu, each would wait for a slice of its own.
type entryQueue struct {
	mu      sync.Mutex
	open    bool
	entries [][]byte
}

// add keeps an entry and reports true, if the queue is open.
func (q *entryQueue) add(entry []byte) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.open {
		q.entries = append(q.entries, entry)
	}
	return q.open
}

// setOpen opens or closes the queue, and takes its entries out.
func (q *entryQueue) setOpen(open bool) (entries [][]byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	entries = q.entries
	q.open, q.entries = open, nil
	return entries
}

// scheduleWork sets the timer of workLoop. It is called with mu held.
func (srv *Server) scheduleWork() {
	if due := srv.state.ObjectsDue(); due != 0 && (srv.workAt == 0 || due < srv.workAt) {
		srv.workAt = due
		srv.workTimer.Reset(time.Until(srv.started.Add(time.Duration(due) * time.Millisecond)))
	}
}

// workLoop ticks the state when a run is due.
func (srv *Server) workLoop() {
	for {
		select {
		case <-srv.workTimer.C:
			srv.workOneSlice()
		case <-srv.ctx.Done():
			return
		}
	}
}

func (srv *Server) workOneSlice() {
	srv.mu.Lock()
	defer srv.mu.Unlock()

	// The queue stays open from one slice of a large transfer to the next.
	srv.workAt = 0
	srv.apply(time.Now(), nil)
	due := srv.state.ObjectsDue()
	for _, entry := range srv.arrived.setOpen(due != 0 && due <= srv.state.Now()) {
		srv.applyEntry(entry)
	}
}

// tendFile frees the room of runs that have ended, and tries a full disk again. It is called with mu held.
func (srv *Server) tendFile(now time.Time) {
	pool := srv.state.Pool()
	pool.Sweep()
	if pool.Err() == nil || now.Sub(srv.fileTried) < retryDiskEvery {
		return
	}

	srv.recordShortage(now, "its memory for programs (--program-memory) is used up, and its disk takes no more: "+pool.Err().Error())
	srv.fileTried = now
	if pool.Flush(); pool.Err() == nil {
		srv.log.Info("the disk has space for programs again")
		srv.fileTried = time.Time{}
		srv.state.ResumePrograms()
	}
}

// closeFile removes the file of the heaps. No entry is applied afterwards.
func (srv *Server) closeFile() {
	srv.mu.Lock()
	defer srv.mu.Unlock()

	srv.closed = true
	_ = srv.state.Restore(nil) // it cannot fail
	srv.file.Close()
	srv.garbage.Wait()
}
