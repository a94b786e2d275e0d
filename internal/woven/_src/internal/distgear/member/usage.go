package member

// This file tells the hub how much of the program's memory is where, and what its goroutines do. The
// launcher takes reports out of the link, so they do not count when the hub looks for a deadlock.

import (
	"internal/distgear/protocol"
	"internal/runtime/exithook"
	"runtime"
)

const reportEvery = 1000 * millisecond

// A usageReporter is used at home only. It never sends the same report twice in a row.
type usageReporter struct {
	latest     protocol.Usage
	reported   string // the Body of the last report
	reportedAt int64
}

var usage usageReporter

// reportIfDue runs on the link's goroutine at home, which wakes after stuckAfter at the latest. It sends
// a report if one is due and has news.
func (u *usageReporter) reportIfDue(now int64) {
	if now < u.reportedAt+reportEvery {
		return
	}
	u.reportedAt = now

	if report := u.next(now); report != nil {
		send(report)
	}
}

// next returns nil if nothing has changed since the last report.
func (u *usageReporter) next(now int64) *protocol.Message {
	collection.fillUsage(&u.latest)
	Paging.FillUsage(&u.latest)

	body := u.latest.Append(nil)
	if settings.progress {
		body = currentActivity(now).Append(body)
	} else if u.reported == "" && u.latest == (protocol.Usage{}) {
		return nil
	}

	if string(body) == u.reported {
		return nil
	}
	u.reported = string(body)
	return &protocol.Message{Kind: protocol.Report, Body: body}
}

// reportAtExit sees to it that even a short run has an Activity, when main returns or os.Exit is called
// at home.
func (u *usageReporter) reportAtExit() {
	if !settings.progress {
		return
	}

	exithook.Add(exithook.Hook{RunOnFailure: true, F: func() {
		runtime.DGStopIfDying()
		lock()
		progress.lookAt = 0
		if report := u.next(runtime.DGNow()); report != nil {
			send(report)
			write()
		}
		unlock()
		runtime.DGStopIfDying()
	}})
}

// reportAtEnd does the same when the hub has ended the program. It does not wait for room in the link,
// which may not be read any more.
func (u *usageReporter) reportAtEnd() {
	if !settings.progress || link.broken {
		return
	}
	progress.lookAt = 0
	if report := u.next(runtime.DGNow()); report != nil {
		runtime.DGWriteLink(report.Append(nil))
	}
}
