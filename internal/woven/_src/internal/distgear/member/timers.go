package member

// This file counts a function of time.AfterFunc that has yet to run as a goroutine of the family that has set it.

import (
	"internal/distgear/image"
	"internal/stringslite"
	"runtime"
	"unsafe"
)

// pendingTimers has those families by the address of the timer. A timer may be set again before its function begins.
var pendingTimers = map[uintptr][]*family{}

// AddTimer precedes the setting of a timer. It may wait for the hub.
func AddTimer(timer unsafe.Pointer) {
	lock()
	defer unlock()

	endBurst() // the function must find its operations done
	f := currentFamily()
	if f == nil {
		f = newSeenFamily("a timer of " + image.DescribeCaller())
	}
	f.live++
	if !f.hasOwnTimer && survival.enabled {
		var caller [1]uintptr
		runtime.Callers(3, caller[:]) // of package time
		f.hasOwnTimer = !stringslite.HasPrefix(image.FrameAt(caller[0]).Function, "context.")
	}
	pendingTimers[uintptr(timer)] = append(pendingTimers[uintptr(timer)], f)

	if !survival.enabled || runtime.DGIsShared(timer) {
		f.confirmExposure(hasRelatives)
	}
}

// RemoveTimer follows the stop of a timer whose function will not run.
func RemoveTimer(timer unsafe.Pointer) {
	lock()
	if runtime.DGIsShared(timer) {
		noteEffect("it has stopped a shared timer")
	}
	takeTimer(timer).leave()
	unlock()
}

// BeginTimer lets the calling goroutine take the place of its timer.
func BeginTimer(timer unsafe.Pointer) {
	lock()
	t, f := &task{state: state{site: siteAt(0, 0)}}, takeTimer(timer)
	t.joinFamily(f)
	f.leave()
	t.site.Live++
	t.enlist()
	runtime.DGBegin(&t.DGTask)
	unlock()
}

func takeTimer(timer unsafe.Pointer) *family {
	pending := pendingTimers[uintptr(timer)]
	pendingTimers[uintptr(timer)] = pending[1:]
	if len(pending) == 1 {
		delete(pendingTimers, uintptr(timer))
	}
	return pending[0]
}
