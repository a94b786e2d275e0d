package sync

// This file has the locks of a woven program, in the memory of Go's own. See
// runtime/distgear_sync.go.

import (
	_ "internal/distgear/member" // nearly every program imports sync, and gets the upper half by it
	"runtime"
	"sync/atomic"
	"unsafe"
)

func (m *Mutex) Lock()   { runtime.DGLock((*uint32)(unsafe.Pointer(m))) }
func (m *Mutex) Unlock() { runtime.DGUnlock((*uint32)(unsafe.Pointer(m))) }

func (m *Mutex) TryLock() bool {
	return atomic.CompareAndSwapUint32((*uint32)(unsafe.Pointer(m)), 0, 1)
}

// dgRWMutex lets readers in different processes go on without a message: each process counts its
// readers in a word of its own, as far as there are words, and only reads state.
type dgRWMutex struct {
	turn    uint32 // a mutex; the writer holds it, and readers that found a writer queue for it
	state   uint32 // dgWriter, and above it a count of readers that left while that was set
	readers [4]int32
}

const dgWriter = 1

var _ [unsafe.Sizeof(RWMutex{})]byte = [unsafe.Sizeof(dgRWMutex{})]byte{}

func (rw *RWMutex) dg() *dgRWMutex { return (*dgRWMutex)(unsafe.Pointer(rw)) }

// addReader changes the number of readers and reports whether there is a writer.
func (m *dgRWMutex) addReader(delta int32) bool {
	// One count may be negative if the lock is shared: the reader came from another process.
	if atomic.AddInt32(&m.readers[runtime.DGProcess%uint32(len(m.readers))], delta) < 0 && !runtime.DGIsShared(unsafe.Pointer(m)) {
		m.hasReaders() // checks the sum: a lock in a paged map may have been shared before
	}
	return atomic.LoadUint32(&m.state)&dgWriter != 0
}

// hasReaders may wrongly report true, for a reader that is about to back off. dgWriter is set.
func (m *dgRWMutex) hasReaders() bool {
	var sum int32
	for i := range m.readers {
		sum += atomic.LoadInt32(&m.readers[i])
	}
	if sum < 0 {
		runtime.DGFatal("sync: RUnlock of unlocked RWMutex")
	}
	return sum > 0
}

func (rw *RWMutex) RLock() {
	if m := rw.dg(); !rw.TryRLock() {
		runtime.DGLock(&m.turn)
		m.addReader(1)
		runtime.DGUnlock(&m.turn)
	}
}

func (rw *RWMutex) TryRLock() bool {
	if rw.dg().addReader(1) {
		rw.RUnlock()
		return false
	}
	return true
}

func (rw *RWMutex) RUnlock() {
	if m := rw.dg(); m.addReader(-1) {
		atomic.AddUint32(&m.state, 2*dgWriter)
		runtime.DGWakeAll(unsafe.Pointer(&m.state))
	}
}

func (rw *RWMutex) Lock() {
	m := rw.dg()
	runtime.DGLock(&m.turn)
	for state := atomic.AddUint32(&m.state, dgWriter); m.hasReaders(); state = atomic.LoadUint32(&m.state) {
		runtime.DGAwaitChange(&m.state, state)
	}
}

func (rw *RWMutex) TryLock() bool {
	m := rw.dg()
	if !atomic.CompareAndSwapUint32(&m.turn, 0, 1) {
		return false
	}
	if atomic.AddUint32(&m.state, dgWriter); m.hasReaders() {
		rw.Unlock()
		return false
	}
	return true
}

func (rw *RWMutex) Unlock() {
	m := rw.dg()
	if atomic.SwapUint32(&m.state, 0)&dgWriter == 0 {
		runtime.DGFatal("sync: Unlock of unlocked RWMutex")
	}
	runtime.DGUnlock(&m.turn)
}

type dgGroup struct {
	count runtime.DGCounter
	_     *byte // the runtime knows the type of every object that has a pointer, and so finds count
}

func (wg *WaitGroup) Add(delta int) {
	if wg.dg.count.Add(int32(delta)) < 0 {
		panic("sync: negative WaitGroup counter")
	}
}

func (wg *WaitGroup) Wait() { wg.dg.count.Wait() }

type dgTickets = runtime.DGTickets

func (c *Cond) Wait() {
	ticket := c.dg.Draw()
	c.L.Unlock()
	c.dg.Wait(ticket)
	c.L.Lock()
}

func (c *Cond) Signal()    { c.dg.Call(false) }
func (c *Cond) Broadcast() { c.dg.Call(true) }
