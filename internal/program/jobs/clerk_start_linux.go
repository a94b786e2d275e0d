package jobs

import (
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/program/sshconn"
)

// start makes a job, and returns when its program runs. If the program cannot start, the job is removed again.
func (c *clerk) start(ctx context.Context, cache ship.Cache) error {
	go func() {
		if c.wire.AwaitSilence(sshconn.AgentLease, ctx.Done()) {
			c.hangUp()
		}
	}()

	program, err := sshconn.ReceiveProgram(c.wire, cache)
	if err != nil {
		return err
	}
	var spec Spec
	if err := readData(c.wire.Receive, func(r io.Reader) error { return gob.NewDecoder(r).Decode(&spec) }); err != nil {
		return err
	}
	if spec.Dir, err = resolveDir(spec.Dir); err != nil {
		return err
	}

	f, lock, err := createFolder(c.root, &spec, program)
	if err != nil {
		return err
	}
	k, err := startKeeper(f, lock, &spec)
	if err != nil {
		return errors.Join(err, f.remove())
	}
	if err := c.accompany(ctx, f, k); err != nil {
		_ = k.input.Close() // the keeper ends its members and exits
		_ = k.cmd.Wait()
		return errors.Join(err, f.remove())
	}

	_ = c.sendStatus(f) // the job runs, whether or not the user learns of it
	return nil
}

// resolveDir returns the absolute path of the working directory that the user has named, if any.
func resolveDir(dir string) (string, error) {
	if dir == "" {
		return "", nil
	}
	if !filepath.IsAbs(dir) {
		dir = filepath.Join(os.Getenv("HOME"), strings.TrimPrefix(dir+"/", "~/"))
	}

	// A folder that is made here would hide a misspelt name, and the program would find no data.
	if _, err := os.Stat(dir + "/."); err != nil {
		return "", fmt.Errorf("cannot work in %s: %w", dir, causeOf(err))
	}
	return dir, nil
}

// A newKeeper is the clerk's view of a keeper whose program has not started yet.
type newKeeper struct {
	cmd   *exec.Cmd
	input io.WriteCloser
	steps chan bool // true for each byte that it writes; closed when it has exited
}

// startKeeper starts the keeper in a session of its own, and hands it the lock.
func startKeeper(f folder, lock *os.File, spec *Spec) (*newKeeper, error) {
	defer lock.Close() //nolint:errcheck // the keeper has its own copy
	crashes, err := os.OpenFile(f.path(crashFile), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return nil, err
	}
	defer crashes.Close() //nolint:errcheck // the same

	cmd := exec.Command(f.path(agentFile), KeeperCommand, string(f)) //nolint:noctx,gosec // it is to outlive this process
	cmd.Stderr, cmd.ExtraFiles, cmd.SysProcAttr = crashes, []*os.File{lock}, &syscall.SysProcAttr{Setsid: true}
	input, inputErr := cmd.StdinPipe()
	output, outputErr := cmd.StdoutPipe()
	if err := cmp.Or(inputErr, outputErr, cmd.Start()); err != nil {
		return nil, err
	}

	k := &newKeeper{cmd, input, make(chan bool, 2)} // it has two steps
	go func() {
		defer close(k.steps)
		for step := []byte{0}; ; k.steps <- true {
			if _, err := output.Read(step); err != nil {
				return
			}
		}
	}()
	_ = gob.NewEncoder(input).Encode(spec) // accompany reports a keeper that has exited
	return k, nil
}

// accompany leads a keeper through its start, and shows the user what it says meanwhile.
func (c *clerk) accompany(ctx context.Context, f folder, k *newKeeper) error {
	log, err := newLogReader(f)
	if err != nil {
		return err
	}
	defer log.files.close()

	for isReady := false; !isReady; {
		select {
		case isReady = <-k.steps:
			if !isReady {
				return c.explainFailure(f, log)
			}
		case <-time.After(pollEvery):
		case <-ctx.Done():
			return errUserGone
		}
		if err := log.read(c.sendOutput); err != nil {
			return err
		}
		if status := f.status(); status.State == Waiting { // for room to say why it cannot start, perhaps
			cause, _, _ := strings.Cut(status.Cause, "; ")
			return errors.New(cause)
		}
	}

	if err := cmp.Or(c.sendStatus(f), c.wire.Send(kindFinished, nil), c.receiveInputs(f)); err != nil {
		return err
	}

	// From here on the job starts, also if the user goes away.
	_, _ = k.input.Write([]byte{0})
	if hasStarted := <-k.steps; !hasStarted {
		return c.explainFailure(f, log)
	}
	return nil
}

// explainFailure passes on the last words of a keeper that has exited during its start.
func (c *clerk) explainFailure(f folder, log *logReader) error {
	var said ship.LastWords
	crash, _ := os.ReadFile(f.path(crashFile)) // it is empty if the keeper could write to the output
	_, _ = said.Write(crash)
	return cmp.Or(log.read(c.sendOutput), errors.New(cmp.Or(said.String(), NotStarted)))
}
