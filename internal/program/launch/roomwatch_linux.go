package launch

import (
	"io/fs"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/base/memlimit"
)

const (
	// The margin is the most room at which a process is killed: this share of the limit, up to widestMargin bytes.
	// It lies within the difference that placement ignores between two capacities.
	marginsPerLimit = 64
	widestMargin    = 16 << 20

	// fastestGrowth is how many bytes the processes are expected to take per shortestLookPause at most. A processor
	// clears a few GiB of fresh pages in a second.
	fastestGrowth = 8 << 20

	shortestLookPause = time.Millisecond
	longestLookPause  = 100 * time.Millisecond
)

// A roomWatch foresees the end of the memory of a control group whose processes the kernel kills together, as under
// Kubernetes. The launcher would die too, and send no obituary. So it kills the largest process a moment earlier, as the
// kernel does in other groups. Only the supervisor's goroutine uses a roomWatch.
//
// An RLIMIT_DATA would need no polling, but it counts pages that were never touched, and so refuses programs that fit.
// An oom_score_adj of -1000 would exempt the launcher, but needs a privilege that containers lack.
type roomWatch struct {
	group *memlimit.Group
	room  int64 // bytes at the last look; zero if unknown
}

// newRoomWatch returns nil if the kernel kills only one process.
func newRoomWatch(root fs.FS) *roomWatch {
	if group := memlimit.KilledTogether(root); group != nil {
		return &roomWatch{group: group}
	}
	return nil
}

// look reports whether memory is about to run out, and returns the time until the next look.
func (w *roomWatch) look() (isRunningOut bool, pause time.Duration) {
	room, limit := w.group.Room()
	growth := w.room - room
	w.room = room
	if limit == 0 {
		return false, longestLookPause
	}

	// Use that stays level has fitted, however high it is. Use that grows slowly is left all but a quarter of the
	// margin, which the code of the processes needs. Faster growth must leave room for a few late looks.
	margin := min(limit/marginsPerLimit, widestMargin)
	isRunningOut = growth > 0 && room < min(margin/4+4*growth, margin)
	return isRunningOut, min(time.Duration(max(room/fastestGrowth, 1))*shortestLookPause, longestLookPause)
}

// checkRoom kills the largest process of the control group if memory is about to run out, and returns the time until
// the next check. It kills only a process of this launcher: a smaller one would be blamed for the growth of another.
func (s *supervisor) checkRoom(w *roomWatch) time.Duration {
	isRunningOut, pause := w.look()
	if !isRunningOut {
		return pause
	}

	// The program cannot go on without home, so home keeps its chance to fit.
	largest := w.group.Largest()
	for _, p := range s.running {
		if p.cmd.Process.Pid == largest && p != s.home {
			p.isKilledForRoom.Store(true)
			p.signal(syscall.SIGKILL)
		}
	}
	return pause
}
