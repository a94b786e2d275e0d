package runtime

// This file recognises private locks and atomic words on cards that also have shared objects. To find
// an object's tag takes several times as long as an atomic operation, so the busiest are remembered.

import (
	"internal/runtime/atomic"
	"unsafe"
)

// dgRememberEvery is the mean number of searches for a tag after which a word is remembered. Many words
// that are used in turn would otherwise do nothing but push each other out.
const dgRememberEvery = 16

var (
	// dgPrivateWords has addresses of private words. It is emptied whenever an object becomes shared.
	dgPrivateWords [128]uintptr

	// dgKnowsPrivateWords is 1 if dgPrivateWords may have an entry.
	dgKnowsPrivateWords uint32
)

//go:nosplit
func dgPrivateEntry(p unsafe.Pointer) *uintptr {
	return &dgPrivateWords[uint32(uintptr(p))*0x9e3779b1>>25]
}

// dgIsPrivateWord is the opposite of DGIsShared. If it reports true, the word may be used at once,
// before any call.
func dgIsPrivateWord(p unsafe.Pointer) bool {
	if *dgPrivateEntry(p) == uintptr(p) {
		return true
	}
	return dgFindPrivateWord(p)
}

//go:noinline
func dgFindPrivateWord(p unsafe.Pointer) (private bool) {
	mp := acquirem()
	private = !DGIsShared(p)
	if private && cheaprand()%dgRememberEvery == 0 && dgCards[DGCard(p)] != dgPrivate {
		// The object may be becoming shared. Either DGShare finds the entry, or the second look finds its
		// mark; and no DGFence ends while a wrong entry is there.
		entry := dgPrivateEntry(p)
		atomic.Storeuintptr(entry, uintptr(p))
		atomic.Xchg(&dgKnowsPrivateWords, 1)
		if dgIsMarkedShared(uintptr(p)) {
			atomic.Storeuintptr(entry, 0)
		}
	}
	releasem(mp)
	return private
}

// dgForgetPrivateWords follows the marking of an object as shared.
func dgForgetPrivateWords() {
	if atomic.Xchg(&dgKnowsPrivateWords, 0) != 0 {
		for i := range dgPrivateWords {
			if atomic.Loaduintptr(&dgPrivateWords[i]) != 0 {
				atomic.Storeuintptr(&dgPrivateWords[i], 0)
			}
		}
	}
}
