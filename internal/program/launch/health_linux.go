package launch

import (
	"fmt"
	"time"
)

const (
	// busyLeases is for how many leases a copy may be silent while it computes, as for a very large commit.
	busyLeases = 10

	// A copy computes if it uses more than one part in busyShare of a processor.
	busyShare = 50
)

// vitals are what one check has seen of a copy.
type vitals struct {
	stopped bool // by a signal

	// These are only for a copy with a LeasedLink.
	lease        time.Duration
	heard        uint64
	cpu          time.Duration
	cutOff       bool // the link has ended
	waitsForRoom bool
	waitsForHub  bool // its warden has stopped it
}

// health decides when a copy must be killed. Its relay renews the lease whatever the copy does, so other copies
// would wait for its locks for ever.
//
// It adds up the intervals of checks, and does not read the time: a launcher that has stood still together
// with its copy has learnt nothing.
type health struct {
	interval, patience time.Duration
	interrupted        bool // a signal has asked the copy to end

	heard                                      uint64
	stopped, cutOff, withoutRoom, silent, idle time.Duration // for how long each has held
	cpuWhenBusy                                time.Duration
}

// check returns why the copy must be killed, or "".
func (h *health) check(v vitals) string {
	count := func(sum *time.Duration, holds bool) {
		if *sum += h.interval; !holds {
			*sum = 0
		}
	}
	silent := v.lease > 0 && v.heard == h.heard && !v.waitsForRoom && !v.waitsForHub
	h.interrupted = h.interrupted && v.waitsForRoom

	count(&h.stopped, v.stopped)
	count(&h.cutOff, v.cutOff)
	count(&h.withoutRoom, h.interrupted)
	count(&h.silent, silent)
	if count(&h.idle, silent && v.cpu-h.cpuWhenBusy <= v.lease/busyShare); h.idle == 0 {
		h.cpuWhenBusy = v.cpu
	}
	h.heard = v.heard

	switch {
	case h.stopped > h.patience:
		return "has been stopped for too long, and is killed to free its locks"
	case h.cutOff > h.patience:
		return "has not exited without its hub, and is killed"
	case h.withoutRoom > h.patience:
		return "cannot exit while it waits for space, and is killed"
	case silent && (h.idle >= v.lease || h.silent >= busyLeases*v.lease):
		return fmt.Sprintf("has not responded for %v, and is killed to free its locks", h.silent.Round(time.Second/10))
	}
	return ""
}
