package programs

// This file passes the progress of a run from its home to the terminal, or to app.onProgress.

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/ledger/status"
	"github.com/distgear/distgear/internal/program/launch"
	"github.com/distgear/distgear/internal/program/progress"
	"github.com/distgear/distgear/internal/woven/protocol"
)

const (
	progressEvery = time.Second

	// firstProgress puts each look shortly behind a report of home. A terminal gets nothing for a further second, so a
	// short run leaves it untouched.
	firstProgress = 1300 * time.Millisecond
)

// runWithProgress is launch.Run, and shows the progress if home is on this machine and anyone would see it.
func (a *app) runWithProgress(ctx context.Context, options launch.Options) (exit int, err error) {
	show, first := a.onProgress, firstProgress
	if show == nil && a.drawsProgress {
		screen := progress.NewScreen(a.Errs)
		defer screen.Close()
		if screen.IsOn() {
			show, first = screen.Show, firstProgress+progressEvery
		}
	}
	if show == nil {
		return launch.Run(ctx, options)
	}

	var watching sync.WaitGroup
	ended := make(chan struct{})
	defer watching.Wait()
	defer close(ended)

	options.Modes = append(slices.Clip(options.Modes), protocol.ModeProgress)
	options.Watch = func(home launch.Reporter) {
		watching.Go(func() {
			for wait := first; ; wait = progressEvery {
				select {
				case <-time.After(wait):
					show(snapshotOf(home))
				case <-ended:
					if a.onProgress != nil {
						a.onProgress(snapshotOf(home))
					}
					return
				}
			}
		})
	}
	return launch.Run(ctx, options)
}

func snapshotOf(home launch.Reporter) (s progress.Snapshot) {
	s.Pools, s.Machines = status.DescribeProgress(home.Progress())
	return s
}
