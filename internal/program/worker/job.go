package worker

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/distgear/distgear/internal/hub/pool"
	"github.com/distgear/distgear/internal/hub/ship"
	"github.com/distgear/distgear/internal/program/launch"
)

// MemberCommand is the hidden command with which a worker starts a run's agent:
//
//	AGENT program-member PROGRAM
//
// PROGRAM is named by its hash, which the worker has checked. The agent finds the hub and the run in the
// variables that a built program reads. It exits with 0 when the run is over, however that went, and
// otherwise says why not on its standard error. Workers and agents of different releases meet, so none
// of this may change.
const MemberCommand = "program-member"

// A job is a worker's part in one run.
type job struct {
	pool.Job

	client   *client
	config   *Config
	name     string  // of the worker
	ownAgent ship.ID // the worker's executable

	withdrawn bool // the hub has said that the offer is gone; only the worker's goroutine uses it

	cancel   context.CancelFunc
	pieces   chan *pool.Answer // has room for the answers to repeated requests
	finished chan error
}

// run fetches the files and runs the member. When ctx ends, it asks the member to leave.
func (j *job) run(ctx context.Context) error {
	err := j.obtain(ctx, j.Offer.Program, j.Offer.Bases)

	// The kernel finds a running executable even after an upgrade has replaced its file.
	agent := "/proc/" + strconv.Itoa(os.Getpid()) + "/exe"
	if err == nil && j.Offer.Agent != j.ownAgent {
		agent, err = j.config.Cache.Path(j.Offer.Agent), j.obtain(ctx, j.Offer.Agent, nil)
	}

	switch {
	case ctx.Err() != nil:
		return nil //nolint:nilerr // a job that is cancelled has not failed
	case err != nil:
		return err
	}
	return j.runKeepingFiles(ctx, agent)
}

// runKeepingFiles is runMember, and keeps the cache from removing the files meanwhile.
func (j *job) runKeepingFiles(ctx context.Context, agent string) error {
	// A member may go on for long after it was asked to leave.
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	var keeping sync.WaitGroup
	defer keeping.Wait()
	defer stop()
	keeping.Go(func() {
		ship.KeepInUse(running, j.config.Cache.Path(j.Offer.Program), j.config.Cache.Path(j.Offer.Agent))
	})

	return j.runMember(ctx, agent)
}

// obtain puts a file into the cache, unless it is there.
func (j *job) obtain(ctx context.Context, id ship.ID, bases []ship.ID) error {
	cache := j.config.Cache
	if cache.Has(id) {
		return nil
	}

	base := cache.ChooseBase(bases)
	packed := j.fetch(ctx, id, base)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return cache.Put(id, base, packed)
}

// fetch returns a file that is packed against base, unless ctx ends.
func (j *job) fetch(ctx context.Context, id ship.ID, base string) (packed []byte) {
	for patience := firstRetry; ctx.Err() == nil; {
		wanted := pool.Piece{Hash: id.Hash, Base: base, Offset: len(packed)}
		j.client.send(pool.Request{Fetch: &wanted})
		answer := j.awaitPiece(ctx, wanted, patience)
		if answer == nil {
			patience = min(2*patience, lastRetry)
			continue
		}

		// The hash shows whether a file that ends here is whole.
		patience, packed = firstRetry, append(packed, answer.Data...)
		if len(answer.Data) > 0 && len(packed) >= min(answer.Piece.Total, pool.MaxStored) {
			return packed
		}
	}
	return nil
}

// awaitPiece returns the wanted piece, or an answer without data if the hub has more by now. It
// returns nil if neither comes in time.
func (j *job) awaitPiece(ctx context.Context, wanted pool.Piece, patience time.Duration) *pool.Answer {
	for timeout := time.After(patience); ; {
		select {
		case answer := <-j.pieces:
			if wanted.Total = answer.Piece.Total; len(answer.Data) == 0 || *answer.Piece == wanted {
				return answer
			}
		case <-timeout:
			return nil
		case <-ctx.Done():
			return nil
		}
	}
}

func (j *job) runMember(ctx context.Context, agent string) error {
	hub := j.config.Hub
	var stderr ship.LastWords
	cmd := exec.CommandContext(ctx, agent, MemberCommand, j.config.Cache.Path(j.Offer.Program)) //nolint:gosec // to run it is a worker's purpose
	cmd.Args[0] = "distgear"
	cmd.Env = append(os.Environ(),
		"DISTGEAR_HUB="+hub.URLs, "DISTGEAR_TOKEN="+hub.Token, "DISTGEAR_CREDENTIALS="+hub.Credentials, "DISTGEAR_TLS="+hub.TLS,
		"DISTGEAR_CLUSTER="+hub.Cluster, "DISTGEAR_NAME="+j.name, "DISTGEAR_RUN="+j.Offer.Run, "DISTGEAR_DURABLE="+strconv.FormatBool(j.Offer.Durable),
	)
	cmd.Stdout, cmd.Stderr = j.config.Stdout, io.MultiWriter(&stderr, j.config.Stderr)
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	launch.Detach(cmd)

	runtime.LockOSThread() // see launch.Detach
	defer runtime.UnlockOSThread()
	err := cmd.Run()
	switch {
	case err == nil || ctx.Err() != nil:
		return nil
	case errors.Is(err, os.ErrNotExist):
		return errors.New("the uploader's distgear needs a C library that this machine lacks: set CGO_ENABLED=0 and install it again")
	}
	return errors.New(cmp.Or(stderr.String(), err.Error()))
}
