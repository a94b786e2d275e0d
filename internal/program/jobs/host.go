package jobs

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/program/filetree"
	"github.com/distgear/distgear/internal/program/sshconn"
)

// A Host is a machine with jobs, as the user's command sees it. Each method makes a connection of its own.
type Host struct {
	Name     string         // as ssh takes it, or sshconn.Here
	Folder   string         // of its jobs, where a relative one lies in $HOME; empty leaves it to the host
	Progress *ship.Progress // required
}

// agentFile is the name of the agent in a job's folder.
const agentFile = "distgear"

// findFolder is the part of every script that sets EnvFolder for the clerk. Jobs are not in the cache folder, because
// people delete that without a thought.
const findFolder = `jobs=${jobs:-${DISTGEAR_JOBS:-${XDG_STATE_HOME:-$HOME/.local/state}/distgear/jobs}}
case $jobs in /*) ;; *) jobs=$HOME/${jobs#\~/} ;; esac
export DISTGEAR_JOBS="$jobs"`

// These scripts start a clerk. They write nothing, so they work on a full disk.
const (
	startOwnClerk = `[ -x "$jobs/$name/` + agentFile + `" ] || fail "it has no job named $name in $jobs"
exec "$jobs/$name/` + agentFile + `" ` + ClerkCommand + ` ''`

	// The agent of any job can list all. One may be damaged, or for another machine that mounts the folder.
	startAnyClerk = `why='` + noJobs + `'
for agent in "$jobs"/*/` + agentFile + `; do
	[ -e "$agent" ] || continue
	"$agent" version >/dev/null 2>&1 </dev/null && exec "$agent" ` + ClerkCommand + ` ''
	why="$agent does not start"
done
fail "$why"`

	noJobs = "it has no jobs"
)

// A call is one connection to a clerk.
type call struct {
	*sshconn.Conn

	progress *ship.Progress
	unbind   func() bool // from its context
}

// dial returns a call whose clerk has not started yet. It is cut when ctx ends.
func (h Host) dial(ctx context.Context, options ...string) (*call, error) {
	conn, err := sshconn.Dial(ctx, h.Name, sshconn.Config{Progress: h.Progress, Options: options})
	if err != nil {
		return nil, err
	}
	conn.Prepare("jobs=" + sshconn.Quote(h.Folder) + "\n" + findFolder)
	return &call{conn, h.Progress, context.AfterFunc(ctx, func() { conn.HangUp(0) })}, nil
}

func (c *call) close() {
	c.unbind()
	c.HangUp(sshconn.CloseTimeout)
}

// send passes a request about existing jobs to a new clerk. The caller must close the call.
func (h Host) send(ctx context.Context, r request) (*call, error) {
	c, err := h.dial(ctx)
	if err != nil {
		return nil, err
	}

	script := "name=" + sshconn.Quote(r.Name) + "\n" + startOwnClerk
	if r.Op == opList {
		script = startAnyClerk
	}
	if err := c.Execute(script); err != nil {
		c.close()
		return nil, err
	}
	_ = c.SendJSON(kindRequest, r) // the next read says more
	return c, nil
}

// await passes the clerk's frames to handle, until the clerk has finished a step.
func (c *call) await(handle func(sshconn.Kind, []byte) error) error {
	for {
		switch k, data, err := c.Next(); {
		case err != nil || k == kindFinished:
			return err
		case k == kindNote:
			c.progress.Notify("%s", ship.Printable(string(data)))
		default:
			if err := handle(k, data); err != nil {
				return err
			}
		}
	}
}

// awaitStatuses is await for a step that only describes jobs.
func (c *call) awaitStatuses() (all []Status, err error) {
	err = c.await(func(k sshconn.Kind, data []byte) error {
		if k != kindStatus {
			return nil
		}
		all = append(all, Status{})
		return json.Unmarshal(data, &all[len(all)-1])
	})
	return all, err
}

func (h Host) ask(ctx context.Context, r request) ([]Status, error) {
	c, err := h.send(ctx, r)
	if err != nil {
		return nil, err
	}
	defer c.close()
	return c.awaitStatuses()
}

func onlyOne(all []Status, err error) (Status, error) {
	if err != nil {
		return Status{}, err
	}
	if len(all) != 1 {
		return Status{}, fmt.Errorf("%w: %d jobs for one name", sshconn.ErrMalformed, len(all))
	}
	return all[0], nil
}

// List returns the user's jobs on the host.
func (h Host) List(ctx context.Context) ([]Status, error) {
	all, err := h.ask(ctx, request{Op: opList})
	if err != nil && err.Error() == noJobs {
		return nil, nil
	}
	return all, err
}

// Status describes one job.
func (h Host) Status(ctx context.Context, name string) (Status, error) {
	return onlyOne(h.ask(ctx, request{Op: opStatus, Name: name}))
}

// Stop sends a job's program SIGTERM, and SIGKILL if it is still there after killAfter. It returns when the job is over.
func (h Host) Stop(ctx context.Context, name string, killAfter time.Duration) (Status, error) {
	return onlyOne(h.ask(ctx, request{Op: opStop, Name: name, KillAfter: killAfter}))
}

// Remove deletes the folder of a job that is over, and returns its last status.
func (h Host) Remove(ctx context.Context, name string) (Status, error) {
	return onlyOne(h.ask(ctx, request{Op: opRemove, Name: name}))
}

// Add gives a running job more hosts. The error names those that cannot take part; the others have joined.
func (h Host) Add(ctx context.Context, name string, hosts []string) (Status, error) {
	return onlyOne(h.ask(ctx, request{Op: opAdd, Name: name, Hosts: hosts}))
}

// Fetch copies files from a job's working directory into dir. Without paths, it copies all that the job has made or
// changed there. The status is from before the first file was read.
func (h Host) Fetch(ctx context.Context, name string, paths []string, dir string) (s Status, copied filetree.Copied, err error) {
	c, err := h.send(ctx, request{Op: opFetch, Name: name, Paths: paths})
	if err != nil {
		return s, copied, err
	}
	defer c.close()

	c.Lease = time.Minute // another try would begin with the first file again
	if s, err = onlyOne(c.awaitStatuses()); err != nil {
		return s, copied, err
	}
	err = readData(c.Next, func(r io.Reader) (err error) {
		copied, err = filetree.Unpack(r, dir, paths)
		return err
	})
	return s, copied, err
}
