package runtime

// This file is the RWMutex of package sync.

import (
	"internal/runtime/atomic"
	"internal/runtime/sys"
	"unsafe"
)

// A DGRWMutex lets readers in any number of processes go on without a message. A reader only adds to
// readers, and then only loads state; all processes can hold the rights for both at once. A writer
// changes state, and then loads readers. So one of the two sees the other.
type DGRWMutex struct {
	turn    uint32 // a mutex; the writer holds it, and readers that found a writer queue for it
	state   uint32 // dgWriter, and above it a count of readers that left while that was set
	readers uint32 // exact only in the process that may change it in any way
}

const (
	dgWriter    = 1
	dgOneLess   = ^uint32(0)
	dgNoReaders = "sync: RUnlock of unlocked RWMutex"
)

// RLock locks m for reading.
//
//go:noinline
func (m *DGRWMutex) RLock() {
	if DGIsCopy {
		m.ofCopy().readLock(0, sys.GetCallerPC())
		return
	}

	if DGProcess > 1 {
		dgCountLibraryLock(unsafe.Pointer(m), 1)
	}

	readers, state := unsafe.Pointer(&m.readers), unsafe.Pointer(&m.state)
	if dgMayAdd(readers, 4) && dgMayLoad(state) || dgIsPrivateWord(readers) {
		atomic.Xadd(&m.readers, 1)
		if atomic.Load(&m.state)&dgWriter == 0 {
			return
		}
		m.uncount()
	} else if m.TryRLock() {
		return
	}

	DGLock(&m.turn)
	m.count(1)
	DGUnlock(&m.turn)
}

// TryRLock locks m for reading, unless a writer holds it or waits for it.
func (m *DGRWMutex) TryRLock() bool {
	if DGIsCopy {
		return m.ofCopy().readLock(DGTrying, sys.GetCallerPC())
	}

	if m.hasWriter() {
		return false // to count a reader now would take the tokens from the writer for nothing
	}
	if m.count(1); m.hasWriter() {
		m.uncount()
		return false
	}
	return true
}

// RUnlock undoes one RLock, which may have been made in another process.
//
//go:noinline
func (m *DGRWMutex) RUnlock() {
	if DGIsCopy {
		m.ofCopy().readUnlock()
		return
	}

	if DGProcess > 1 {
		dgCountLibraryLock(unsafe.Pointer(m), -1)
	}
	dgEndStep()
	m.uncount()
}

// uncount takes back the count of a reader, and lets a writer go on that waits for it.
func (m *DGRWMutex) uncount() {
	var left uint32
	var writerWaits bool
	readers, state := unsafe.Pointer(&m.readers), unsafe.Pointer(&m.state)
	if dgMayAdd(readers, 4) && dgMayLoad(state) || dgIsPrivateWord(readers) {
		left = atomic.Xadd(&m.readers, -1)
		writerWaits = atomic.Load(&m.state)&dgWriter != 0
	} else {
		left = m.count(dgOneLess)
		writerWaits = m.hasWriter()
	}

	// The count of a shared lock lacks what others have not committed. The next writer checks it.
	if int32(left) < 0 && !DGIsShared(readers) {
		DGFatal(dgNoReaders)
	}
	if writerWaits {
		DGAdd32(state, 2*dgWriter)
		dgWakeOne(state)
	}
}

// count changes the number of readers, and returns what this process knows of it.
func (m *DGRWMutex) count(delta uint32) uint32 {
	hold := dgAcquire(unsafe.Pointer(&m.readers), DGCountReader)
	known := atomic.Xadd(&m.readers, int32(delta))
	hold.release()
	return known
}

// WordOfWriters returns a word that is not 0 while a writer holds m.
func (m *DGRWMutex) WordOfWriters() unsafe.Pointer { return unsafe.Pointer(&m.state) }

func (m *DGRWMutex) hasWriter() bool { return DGLoad32(unsafe.Pointer(&m.state))&dgWriter != 0 }

// hasReaders may wrongly report true, for a reader that is about to back off. dgWriter is set.
func (m *DGRWMutex) hasReaders() bool {
	// The right to load would not do: it is the one with which readers count themselves.
	hold := dgNotHeld
	if p := unsafe.Pointer(&m.readers); !dgMayChange(p) {
		hold = dgAcquire(p, DGWrite)
	}
	readers := int32(atomic.Load(&m.readers))
	hold.release()

	if readers < 0 {
		DGFatal(dgNoReaders)
	}
	return readers > 0
}

// Lock locks m for writing. New readers wait from its beginning, so they cannot starve it.
func (m *DGRWMutex) Lock() {
	if DGIsCopy {
		m.ofCopy().writeLock(sys.GetCallerPC())
		return
	}

	DGLock(&m.turn)
	word := unsafe.Pointer(&m.state)
	for state := DGAdd32(word, dgWriter); m.hasReaders(); state = DGLoad32(word) {
		m.awaitChange(state)
	}
}

// awaitChange lets the writer wait until state is not old.
func (m *DGRWMutex) awaitChange(old uint32) {
	for {
		departures := dgDepartures.Load()
		if DGLoad32(unsafe.Pointer(&m.state)) != old {
			return
		}
		dgSleep(unsafe.Pointer(&m.state), dgSleeper{}, waitReasonSyncRWMutexLock, func() bool {
			return atomic.Load(&m.state) == old && dgDepartures.Load() == departures
		})
	}
}

// TryLock locks m for writing, unless it is held.
func (m *DGRWMutex) TryLock() bool {
	if DGIsCopy {
		return m.ofCopy().tryWriteLock(sys.GetCallerPC())
	}

	if !DGCompareAndSwap32(unsafe.Pointer(&m.turn), 0, 1) {
		return false
	}
	if DGAdd32(unsafe.Pointer(&m.state), dgWriter); m.hasReaders() {
		m.Unlock()
		return false
	}
	return true
}

// Unlock undoes Lock.
func (m *DGRWMutex) Unlock() {
	if DGIsCopy {
		m.ofCopy().writeUnlock()
		return
	}

	if DGSwap32(unsafe.Pointer(&m.state), 0)&dgWriter == 0 {
		DGFatal("sync: Unlock of unlocked RWMutex")
	}
	DGUnlock(&m.turn)
}
