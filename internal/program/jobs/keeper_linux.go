package jobs

import (
	"bufio"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/program/progress"
)

// lockDescriptor is the folder's lock, which the keeper inherits from the clerk and never closes.
const lockDescriptor = 3

// Exit codes that replace a program's 0, if the job cannot be called done.
const (
	exitWithoutOutput = 2
	exitWhenStopped   = 128 + int(syscall.SIGTERM)
)

// A keeper is the one process of a job that outlives all connections.
//
// During the start it talks to the clerk through its standard streams. It reads the Spec, writes a byte when the hosts
// are ready, reads one when the inputs are there, and writes one when the program has started.
//
// Keep's goroutine runs the program. The others answer requests and note signals until the process exits.
type keeper struct {
	folder folder
	log    *logWriter

	abandonStart context.CancelCauseFunc
	giveUpOutput context.CancelFunc

	mu        sync.Mutex
	members   Members     // nil before the hosts are ready
	home      *os.Process // nil before the program has started
	progress  *progress.Snapshot
	stoppedBy string // empty unless the job was asked to end
}

// Keep is the command KeeperCommand for the job in dir. The process must exit when it returns.
func Keep(ctx context.Context, in io.Reader, out io.Writer, dir string, run RunFunc) (err error) {
	// A child that the program leaves behind must not make the job look alive.
	syscall.CloseOnExec(lockDescriptor)

	k, w, fromClerk := &keeper{folder: folder(dir)}, &Work{}, bufio.NewReader(in)
	if err := gob.NewDecoder(fromClerk).Decode(&w.Spec); err != nil {
		return fmt.Errorf("%s is called by `distgear run` only: %w", KeeperCommand, err)
	}

	storing, giveUpOutput := context.WithCancel(ctx)
	defer giveUpOutput()
	starting, abandonStart := context.WithCancelCause(ctx)
	defer abandonStart(nil)
	k.giveUpOutput, k.abandonStart = giveUpOutput, abandonStart

	if k.log, err = newLogWriter(storing, k.folder); err != nil {
		return err
	}
	if err := cmp.Or(k.prepareWork(w), k.folder.serveControl(k.answer)); err != nil {
		return err
	}
	k.connectToClerk(starting, w, fromClerk, out)
	endWatch := k.watchSignals()

	exit := run(starting, w)
	endWatch()
	return k.finish(storing, exit)
}

func (k *keeper) prepareWork(w *Work) (err error) {
	w.Name, w.Dir = filepath.Base(string(k.folder)), cmp.Or(w.Dir, k.folder.path(workDir))
	w.Program, w.Stdout, w.Stderr = k.folder.program(&w.Spec), k.log.writers[0], k.log.writers[1]

	// These are set only now, so that GOMAXPROCS and its kin apply to the program alone.
	for _, variable := range append(w.Env, "PWD="+w.Dir) {
		name, value, _ := strings.Cut(variable, "=")
		if err := os.Setenv(name, value); err != nil && name != "" {
			return err
		}
	}
	if w.Detached {
		dropForwardedAgent()
	}

	w.Stdin, err = os.Open(k.folder.path(stdinFile))
	return cmp.Or(err, os.Chdir(w.Dir))
}

// connectToClerk sets the functions of w.
func (k *keeper) connectToClerk(starting context.Context, w *Work, fromClerk io.ByteReader, toClerk io.Writer) {
	hasInputs := make(chan struct{})
	go func() {
		if _, err := fromClerk.ReadByte(); err != nil {
			k.stop("the command that started it has ended before all inputs had arrived", 0)
			return
		}
		close(hasInputs)
	}()

	w.Ready = func(members Members) error {
		k.change(func() { k.members = members })
		_, _ = toClerk.Write([]byte{0}) // the goroutine above notices a clerk that has gone
		select {
		case <-hasInputs:
			return nil
		case <-starting.Done():
			return context.Cause(starting)
		}
	}
	w.Started = func(home *os.Process) {
		k.change(func() {
			if k.home = home; k.stoppedBy != "" {
				_ = home.Kill() // it was stopped just before it existed
			}
		})

		// Otherwise the run ends before main has begun, and the clerk removes the job.
		if k.members.AwaitStart() {
			_, _ = toClerk.Write([]byte{0}) // the job no longer needs the clerk
		}
	}
	w.Progress = func(s progress.Snapshot) { k.change(func() { k.progress = &s }) }
}

func (k *keeper) change(do func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	do()
}

// watchSignals notes a signal to end, which the launcher passes to the program. A program that handles it may exit
// with code 0 in the middle of its work. The returned function waits until all signals so far are noted.
func (k *keeper) watchSignals() (end func()) {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // of a clerk that has gone; the program would inherit Ignore

	signals := make(chan os.Signal, 1) // the first counts
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT)
	var watching sync.WaitGroup
	watching.Go(func() {
		if received, ok := <-signals; ok {
			machine, _ := os.Hostname()
			cause := fmt.Sprintf("it got the signal %q on %s, as at a shutdown, or at a logout where systemd has KillUserProcesses=yes", received, machine)
			k.change(func() { k.stoppedBy = cmp.Or(k.stoppedBy, cause) })
			k.giveUpOutput()
		}
	})

	return func() {
		signal.Stop(signals)
		close(signals)
		watching.Wait()
	}
}

func (k *keeper) answer(r request) (a reply) {
	var members Members
	k.change(func() {
		members, a.State, a.Progress = k.members, Running, k.progress
		if k.home == nil {
			a.State = Starting
		}
	})
	if err := k.log.err(); err != nil {
		a.State, a.Cause = Waiting, err.Error()+"; the job continues when there is space"
	}

	switch {
	case r.Op == opStop:
		k.stop("`distgear jobs stop` has ended it", r.KillAfter)
	case r.Op == opAdd && members == nil:
		a.Error = "the job is only starting"
	case r.Op == opAdd:
		if err := members.Add(r.Hosts); err != nil {
			a.Error = err.Error()
		}
	case members != nil:
		a.Absent = map[string]string{}
		for host, err := range members.Absent() {
			a.Absent[host] = fmt.Sprintf("%.200s", err) // a thousand must fit a frame
		}
	}
	return a
}

func (k *keeper) stop(cause string, killAfter time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()

	k.stoppedBy = cmp.Or(k.stoppedBy, cause)
	k.giveUpOutput()
	home := k.home
	if home == nil {
		// The launcher may be waiting for its hub, which only a signal interrupts.
		k.abandonStart(errors.New(cause))
		time.AfterFunc(replyTimeout, func() { _ = syscall.Kill(os.Getpid(), syscall.SIGTERM) })
		return
	}

	// These fail only if the program has ended.
	_ = home.Signal(syscall.SIGTERM)
	time.AfterFunc(killAfter, func() { _ = home.Kill() })
}

// finish stores the result of a program that has exited with the given code.
func (k *keeper) finish(storing context.Context, exit int) error {
	// This makes room first, which the rest of the output may need.
	_, _ = os.RemoveAll(k.folder.path(programDir)), os.Truncate(k.folder.path(stdinFile), 0)

	var r result
	k.change(func() { r.Cause = k.stoppedBy })
	sizes, logErr := k.log.finish()
	switch {
	case r.Cause != "":
		r.State, exit = Stopped, cmp.Or(exit, exitWhenStopped)
	case logErr != nil || exit != 0:
		r.State, exit = Failed, cmp.Or(exit, exitWithoutOutput)
	default:
		r.State = Done
		syncFileSystem(".") // or a loss of power could leave a job that is done, with results that are cut short
	}
	if logErr != nil {
		r.Cause = strings.TrimPrefix(fmt.Sprintf("%s; some of its output is lost, because %v", r.Cause, logErr), "; ")
	}
	r.Exit, r.Ended, r.Output = &exit, time.Now().UTC(), sizes

	// A file system that copies on write needs room even to overwrite.
	for err := k.folder.writeResult(r); err != nil; err = k.folder.writeResult(r) {
		if errors.Is(err, os.ErrNotExist) || storing.Err() != nil {
			return err
		}
		k.log.failure.Store(new(err))
		time.Sleep(retryEvery)
	}

	// A terminal's Ctrl-C reaches the program's children too. They are in the process group that the keeper leads.
	if r.State == Stopped {
		return syscall.Kill(-os.Getpid(), syscall.SIGKILL)
	}
	return nil
}
