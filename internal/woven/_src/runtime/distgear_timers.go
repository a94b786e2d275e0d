package runtime

// This file saves a private timer or ticker for a checkpoint, and makes it again.

import "unsafe"

// A DGTimer is the state of a timer with a channel. It means the same in every process.
type DGTimer struct {
	When, Period      int64   // When is by the program's clock, and 0 for a timer that will not fire
	Send, ChannelType uintptr // addresses in the image
}

// DGTimerOf returns the timer of a channel. It returns nil in a module older than Go 1.23, where no link exists.
func DGTimerOf(channel unsafe.Pointer) unsafe.Pointer {
	if t := (*hchan)(channel).timer; t != nil {
		return unsafe.Add(unsafe.Pointer(t), -int(unsafe.Offsetof(timeTimer{}.timer)))
	}
	return nil
}

// DGChannelOf returns the channel of a timer.
func DGChannelOf(timer unsafe.Pointer) unsafe.Pointer { return (*timeTimer)(timer).c }

// DGSaveTimer returns the state of a timer at which no goroutine waits, unless it is one of a function.
func DGSaveTimer(timer unsafe.Pointer) (saved DGTimer, ok bool) {
	t := (*timeTimer)(timer)
	if !t.isChan || t.isFake {
		return saved, false
	}

	t.lock()
	when := t.when
	if hasFired := t.isSending.Load() > 0 || t.hchan().qcount > 0; hasFired {
		when = nanotime()
	}
	saved = DGTimer{Period: t.period, Send: *(*uintptr)(unsafe.Pointer(&t.f)), ChannelType: uintptr(unsafe.Pointer(efaceOf(&t.arg)._type))}
	t.unlock()

	if when != 0 {
		saved.When = max(min(when, maxWhen/2)-*DGClockStart, 1)
	}
	return saved, true
}

// Restore returns a new timer with the state.
func (saved DGTimer) Restore() unsafe.Pointer {
	channelType := (*chantype)(add(nil, saved.ChannelType))
	c := makechan(channelType, 1)
	var argument any
	*efaceOf(&argument) = eface{&channelType.Type, unsafe.Pointer(c)}

	send := *(*func(any, uintptr, int64))(unsafe.Pointer(&saved.Send))
	t := newTimer(max(saved.When+*DGClockStart, 1), saved.Period, send, argument, c)
	if t.c = unsafe.Pointer(c); saved.When == 0 {
		t.stop()
	}
	return unsafe.Pointer(t)
}
