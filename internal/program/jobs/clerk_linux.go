package jobs

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/program/sshconn"
)

const (
	pollEvery   = 50 * time.Millisecond // inotify would miss what another machine writes to a shared folder
	statusEvery = time.Second
)

var errUserGone = errors.New("the connection has ended")

// A clerk serves one request of the user's command.
type clerk struct {
	wire   *sshconn.Wire
	root   string // the folder of all jobs
	hangUp func() // ends the context of the request, and all reads
}

// Serve is the command ClerkCommand. Goroutines that are blocked in reading or writing may outlive it: the caller is to exit.
func Serve(ctx context.Context, in io.Reader, out io.Writer, cache ship.Cache) error {
	// A write to a broken connection is to fail, and not to end the process before it has cleaned up.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)

	// A read of standard input cannot be interrupted, but one of this pipe can.
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	reader, writer := io.Pipe()
	context.AfterFunc(ctx, func() { writer.CloseWithError(errUserGone) })
	go func() {
		defer hangUp()
		_, _ = io.Copy(writer, in)
	}()

	wire, err := sshconn.Accept(reader, out)
	if err != nil {
		return err
	}
	go func() {
		defer hangUp()
		wire.SendBeats(func() []byte { return nil }, ctx.Done())
	}()

	c := &clerk{wire: wire, root: os.Getenv(EnvFolder), hangUp: hangUp}
	switch err := c.serve(ctx, cache); {
	case err == nil:
		return wire.Send(kindFinished, nil)
	case ctx.Err() != nil: // as at a shutdown, which the user's command must see as a broken connection
		return nil
	default:
		return wire.Send(sshconn.KindFails, fmt.Appendf(nil, "%.10000s", strings.NewReplacer("\n\t", "; ", "\n", "; ").Replace(err.Error())))
	}
}

func (c *clerk) serve(ctx context.Context, cache ship.Cache) error {
	var r request
	if _, data, err := c.wire.Receive(); err != nil {
		return err
	} else if err := json.Unmarshal(data, &r); err != nil {
		return err
	}

	if r.Op == opStart {
		return c.start(ctx, cache)
	}
	if r.Op == opList {
		return c.list()
	}
	if err := CheckName(r.Name); err != nil {
		return err
	}

	f := folder(filepath.Join(c.root, r.Name))
	if r.Op == opStop || r.Op == opAdd || r.Op == opRemove {
		if status := f.status(); status.State == Unknown {
			return fmt.Errorf("the job %s may be running: %s", r.Name, status.Cause)
		}
	}

	switch r.Op { //nolint:exhaustive // the others are above
	case opStatus:
		return c.sendStatus(f)
	case opFollow:
		return c.follow(ctx, f, r)
	case opStop:
		return c.stop(ctx, f, r)
	case opAdd:
		return c.add(f, r)
	case opRemove:
		return c.remove(f)
	case opFetch:
		return c.fetch(f, r.Paths)
	}
	return fmt.Errorf("the job was started by an earlier distgear, which does not know %q", r.Op)
}

func (c *clerk) sendStatus(f folder) error { return c.wire.SendJSON(kindStatus, f.status()) }

func (c *clerk) sendOutput(s stream, data []byte) error {
	return c.wire.Send(kindStdout+sshconn.Kind(s), data)
}

func (c *clerk) list() error {
	entries, err := os.ReadDir(c.root)
	for _, entry := range entries {
		f := folder(filepath.Join(c.root, entry.Name()))
		if _, missing := os.Stat(f.path(agentFile)); err == nil && missing == nil && CheckName(entry.Name()) == nil {
			err = c.sendStatus(f)
		}
	}
	return err
}

// follow sends the job's output and its status, until it is over.
func (c *clerk) follow(ctx context.Context, f folder, r request) error {
	log, err := newLogReader(f)
	if err != nil {
		return err
	}
	defer log.files.close()

	if r.Tail != nil {
		if r.From, err = log.findTail(*r.Tail); err != nil {
			return err
		}
		_ = c.wire.SendJSON(kindPosition, r.From) // the next frame fails too
	}
	if err := log.seek(r.From); err != nil {
		return err
	}

	for askedAt := (time.Time{}); ; {
		// The status comes first: if it says that the job is over, the read below gets all output.
		var status Status
		if time.Since(askedAt) >= statusEvery || !f.isAlive() {
			if status, askedAt = f.status(), time.Now(); r.ID != "" && r.ID != status.ID {
				return fmt.Errorf("the job %s has been removed meanwhile", r.Name)
			}
			r.ID = status.ID
			_ = c.wire.SendJSON(kindStatus, status) // the beats notice a broken wire
		}

		ended, _ := f.result()
		if err := log.read(c.sendOutput); err != nil {
			return err
		}
		if status.IsOver() {
			return log.readTo(ended.Output, c.sendOutput) // this finds a file that has been shortened
		}
		if err := pause(ctx); err != nil {
			return err
		}
	}
}

func pause(ctx context.Context) error {
	select {
	case <-time.After(pollEvery):
		return nil
	case <-ctx.Done():
		return errUserGone
	}
}

func (c *clerk) stop(ctx context.Context, f folder, r request) error {
	if _, err := f.askKeeper(r); err != nil && f.isAlive() {
		return err
	}
	for f.isAlive() {
		if err := pause(ctx); err != nil {
			return err
		}
	}
	return c.sendStatus(f)
}

func (c *clerk) add(f folder, r request) error {
	if _, err := f.askKeeper(r); !f.isAlive() {
		return fmt.Errorf("the job %s is over, so it needs no hosts", r.Name)
	} else if err != nil {
		return err
	}
	return c.sendStatus(f)
}

func (c *clerk) remove(f folder) error {
	status := f.status()
	if !status.IsOver() {
		return fmt.Errorf("the job %s is %s: end it first with `distgear jobs stop`", status.Name, status.State)
	}
	if err := f.remove(); err != nil {
		return err
	}
	return c.wire.SendJSON(kindStatus, status)
}
