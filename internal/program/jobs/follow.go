package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/program/sshconn"
)

const (
	redialEvery = 2 * time.Second

	// redialFor is how long a follower tries to get its host back. Go's clock does not count a laptop's sleep.
	redialFor = 10 * time.Minute
)

// A Follower copies the output of a job. It writes each byte once, however often its connection breaks.
type Follower struct {
	Host           Host
	Status         Status // the last that is known; the caller sets the name, unless Start does
	Tail           *int   // how many earlier lines of each stream to show; nil means all
	Stdout, Stderr io.Writer
	OnStatus       func(Status) // unless nil, it is called about once a second

	at    position  // of the next bytes
	cutAt time.Time // when the connection broke; zero while it works
}

// Follow returns nil when the job is over and all its output has been written. Status then says how it has ended.
func (f *Follower) Follow(ctx context.Context) error {
	for host := f.Host; ; {
		err := f.followOnce(ctx, host)
		link, isCut := errors.AsType[*sshconn.LinkError](err)
		if !isCut || link.IsDenied || f.Status.ID == "" || ctx.Err() != nil {
			return err
		}

		if f.cutAt.IsZero() {
			f.cutAt = time.Now()
			f.Host.Progress.Notify("no news from %s: %v; trying again for %v", f.Status.Machine, err, redialFor)
			host.Progress = &ship.Progress{To: io.Discard} // each try would say the same
		}
		if time.Since(f.cutAt) > redialFor {
			return err
		}
		select {
		case <-time.After(redialEvery):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (f *Follower) followOnce(ctx context.Context, host Host) error {
	c, err := host.send(ctx, request{Op: opFollow, Name: f.Status.Name, ID: f.Status.ID, From: f.at, Tail: f.Tail})
	if err != nil {
		return err
	}
	defer c.close()
	return c.await(f.handle)
}

// handle takes a frame from the clerk.
func (f *Follower) handle(k sshconn.Kind, data []byte) error {
	if !f.cutAt.IsZero() {
		f.cutAt = time.Time{}
		f.Host.Progress.Notify("%s responds again", f.Status.Machine)
	}

	switch k { //nolint:exhaustive // a later release may have more
	case kindStdout, kindStderr:
		s := stream(k - kindStdout)
		if _, err := [streams]io.Writer{f.Stdout, f.Stderr}[s].Write(data); err != nil {
			return fmt.Errorf("cannot write the job's output on this machine: %w", err)
		}
		f.at[s] += int64(len(data))

	case kindPosition:
		if err := json.Unmarshal(data, &f.at); err != nil {
			return err
		}
		if f.Tail = nil; f.at != (position{}) {
			f.Host.Progress.Notify("%s of earlier output are left out; --tail all shows them", bytesize.Format(f.at[0]+f.at[1]))
		}

	case kindStatus:
		var status Status
		if err := json.Unmarshal(data, &status); err != nil {
			return err
		}
		status.Machine = ship.Printable(status.Machine)
		if f.Status = status; f.OnStatus != nil {
			f.OnStatus(status)
		}
	}
	return nil
}
