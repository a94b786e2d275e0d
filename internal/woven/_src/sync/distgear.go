package sync

// This file has the locks of a woven program, in the memory of Go's own. See
// runtime/distgear_sync.go and runtime/distgear_rwmutex.go.

import (
	_ "internal/distgear/copies" // nearly every program imports sync, and gets the whole upper half by it
	_ "internal/distgear/paging"
	"runtime"
	"unsafe"
)

func (m *Mutex) Lock()   { runtime.DGLock((*uint32)(unsafe.Pointer(m))) }
func (m *Mutex) Unlock() { runtime.DGUnlock((*uint32)(unsafe.Pointer(m))) }

func (m *Mutex) TryLock() bool { return runtime.DGTryLock((*uint32)(unsafe.Pointer(m))) }

var _ [unsafe.Sizeof(RWMutex{}) - unsafe.Sizeof(runtime.DGRWMutex{})]byte

func (rw *RWMutex) dg() *runtime.DGRWMutex { return (*runtime.DGRWMutex)(unsafe.Pointer(rw)) }

func (rw *RWMutex) RLock()         { rw.dg().RLock() }
func (rw *RWMutex) TryRLock() bool { return rw.dg().TryRLock() }
func (rw *RWMutex) RUnlock()       { rw.dg().RUnlock() }
func (rw *RWMutex) Lock()          { rw.dg().Lock() }
func (rw *RWMutex) TryLock() bool  { return rw.dg().TryLock() }
func (rw *RWMutex) Unlock()        { rw.dg().Unlock() }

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
