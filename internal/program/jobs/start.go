package jobs

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/base/bytesize"
	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/program/filetree"
	"github.com/distgear/distgear/internal/program/sshconn"
)

// ErrMayHaveStarted marks an error of Start that has come after the host had all that the job needs.
var ErrMayHaveStarted = errors.New("the job may have started")

// NotStarted is the text of the error of Start if the keeper has written the cause to the job's standard error.
const NotStarted = "the job has not started"

// A Parcel is all that a host gets for a job.
type Parcel struct {
	Spec

	Agent, Program *ship.File
	CacheDir       string // as for sshconn.Conn.StartAgent

	Inputs *filetree.Tree // for the working directory
	Stdin  io.Reader      // is read to its end before the program starts; nil means no input
}

// A Starter is a connection to a host that is to get a job. It exists before the build, which needs the host's architecture.
type Starter struct {
	host Host
	call *call
}

// Dial connects to the host. The connection is cut when ctx ends, and the caller must call Close.
func (h Host) Dial(ctx context.Context, detached bool) (*Starter, error) {
	var options []string
	if detached {
		options = []string{"-a"} // forward no agent, whatever the user's configuration says
	}
	c, err := h.dial(ctx, options...)
	if err != nil {
		return nil, err
	}

	if c.System != "linux" || c.Arch != "amd64" && c.Arch != "arm64" {
		c.close()
		return nil, fmt.Errorf("it is %s/%s, and a job needs linux/amd64 or linux/arm64", c.System, c.Arch)
	}
	return &Starter{h, c}, nil
}

// Arch returns the GOARCH of the host.
func (s *Starter) Arch() string { return s.call.Arch }

// Close ends the connection. A job that has started goes on.
func (s *Starter) Close() { s.call.close() }

// Start returns when the job has reached its hosts and its program has started. It names the job in f, and passes f
// what the job has written until then. After an error other than ErrMayHaveStarted, the host keeps no job.
func (s *Starter) Start(ctx context.Context, p *Parcel, f *Follower) error {
	c := s.call
	if err := c.StartAgent(p.Agent, p.CacheDir, ClerkCommand); err != nil {
		return err
	}
	_ = c.SendJSON(kindRequest, request{Op: opStart}) // the next read says more

	var beating sync.WaitGroup
	beating.Go(func() { c.SendBeats(func() []byte { return nil }, c.Exited()) })
	defer beating.Wait()
	defer c.close()

	if _, err := c.SendProgram(p.Program); err != nil {
		return err
	}
	if c.Sent > 0 && s.host.Name != sshconn.Here {
		c.progress.Notify("sent %s to %s", bytesize.Format(c.Sent), s.host.Name)
	}

	// The inputs may be large, so they follow only when the name is free and all hosts have answered.
	if err := c.upload(0, func(w io.Writer) error { return gob.NewEncoder(w).Encode(p.Spec) }); err != nil {
		return err
	}
	if err := c.await(f.handle); err != nil {
		return err
	}
	if err := c.upload(p.Inputs.Size(), p.Inputs.Write); err != nil {
		return err
	}
	if err := c.upload(0, func(w io.Writer) error { return c.copyInput(ctx, w, p.Stdin) }); err != nil {
		return err
	}

	err := c.await(f.handle)
	if _, isCut := errors.AsType[*sshconn.LinkError](err); isCut {
		return fmt.Errorf("%w; %w", err, ErrMayHaveStarted)
	}
	return err
}

// upload sends a long value of about so many bytes.
func (c *call) upload(size int64, fill func(io.Writer) error) error {
	rest := int(size)
	c.progress.Expect(rest)
	defer func() { c.progress.Expect(-rest) }()

	return writeData(func(k sshconn.Kind, piece []byte) error {
		if err := c.SendPiece(k, piece); err != nil {
			if _, cause := c.awaitStatuses(); cause != nil {
				return cause
			}
			return err
		}

		counted := min(len(piece), rest)
		c.progress.Advance(counted)
		rest -= counted
		return nil
	}, fill)
}

// copyInput copies standard input to its end. To pass it on while the program runs would not do: if the laptop went
// away, the program would take a part of its input for the whole.
func (c *call) copyInput(ctx context.Context, w io.Writer, stdin io.Reader) error {
	if stdin == nil {
		return nil
	}
	const quietWait = 2 * time.Second
	defer time.AfterFunc(quietWait, func() {
		c.progress.Notify("the job begins when all standard input has been sent; if it needs none, add </dev/null")
	}).Stop()

	// A read of standard input cannot be interrupted, so its goroutine may last until the command exits.
	reader, writer := io.Pipe()
	go func() {
		_, err := io.Copy(writer, stdin)
		writer.CloseWithError(err)
	}()
	defer context.AfterFunc(ctx, func() { writer.CloseWithError(context.Cause(ctx)) })()

	_, err := io.Copy(w, reader)
	return err
}
