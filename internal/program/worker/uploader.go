package worker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/hub/pool"
	"github.com/distgear/distgear/internal/hub/ship"
)

// quietWait is how long workers may take to come before the user is told.
const quietWait = 500 * time.Millisecond

// An Uploader asks a hub for workers, and sends it the files that they lack.
type Uploader struct {
	*client

	cluster  string
	progress *ship.Progress
	agent    func() (*ship.File, error)
	reading  sync.WaitGroup // of the agent

	// Only Offer uses these.
	files    map[string]*ship.File // by hash
	status   pool.Status
	said     string     // the last line about waiting
	sent     pool.Piece // the last one
	resendAt time.Time
	patience time.Duration
	unsent   int // bytes that progress expects
}

// DialUploader connects to a hub. It fails at once if the user may not upload. The caller must call Close.
func DialUploader(ctx context.Context, hub Hub, progress *ship.Progress) (*Uploader, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()

	c, err := dial(ctx, hub, pool.UploadClaim, "upload", progress.Notify)
	if err != nil {
		return nil, fmt.Errorf("cannot ask for workers: %w", err)
	}

	// The agent is large, so it is read and hashed while the program is being built. Offer gets the result.
	u := &Uploader{client: c, cluster: hub.Cluster, progress: progress, agent: sync.OnceValues(ship.ReadAgent)}
	u.reading.Go(func() { _, _ = u.agent() })
	return u, nil
}

// Close ends the connection. It follows Offer.
func (u *Uploader) Close() {
	u.reading.Wait()
	u.conn.Close()
}

// Offer keeps an offer up until ctx ends, and then withdraws it and returns nil. The caller sets
// Name, Run, Durable and Workers. hasBegun reports whether home has stopped waiting for members.
// An error means that it would wait for ever.
func (u *Uploader) Offer(ctx context.Context, offer pool.Offer, program *ship.File, hasBegun func() bool) error {
	agent, err := u.agent()
	if err != nil {
		return err
	}
	offer.Platform, offer.User = platform, describeUser()
	offer.Agent, offer.Program, offer.Bases = agent.ID, program.ID, program.Bases
	if err := offer.Check(); err != nil {
		return err
	}
	u.files = map[string]*ship.File{agent.Hash: agent, program.Hash: program}
	defer u.expect(0)

	// The offer is repeated by a goroutine of its own, because packing a large file outlasts the lease.
	var staffed atomic.Bool
	var repeating sync.WaitGroup
	defer repeating.Wait()
	ctx, withdraw := context.WithCancel(ctx)
	defer withdraw()
	repeating.Go(func() { u.repeat(ctx, offer, staffed.Load, hasBegun) })

	for quiet, giveUp := time.After(quietWait), time.After(connectTimeout); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-giveUp:
			return errors.New(u.unanswered(u.cluster))
		case <-quiet:
			quiet = nil
		case answer := <-u.answers:
			giveUp = nil

			// A run that has begun only misses a replacement.
			if answer.Refusal != "" && !hasBegun() {
				return errors.New("the hub gives the run no workers: " + ship.Printable(answer.Refusal))
			}
			u.handle(&answer)
			staffed.Store(staffed.Load() || u.status.Staffed)
		}

		if quiet == nil && giveUp == nil {
			u.reportWaiting(&offer, hasBegun())
		}
	}
}

// repeat sends the offer at every beat, and withdraws it when ctx ends.
func (u *Uploader) repeat(ctx context.Context, offer pool.Offer, isStaffed, hasBegun func() bool) {
	beats := time.NewTicker(pool.BeatEvery)
	defer beats.Stop()

	for {
		offer.Staffed, offer.Begun = isStaffed(), hasBegun()
		u.send(pool.Request{Offer: &offer})
		select {
		case <-beats.C:
		case <-ctx.Done():
			u.sayBye(ctx, pool.Request{Offer: &offer})
			return
		}
	}
}

func (u *Uploader) handle(answer *pool.Answer) {
	if answer.Status == nil {
		return
	}
	for _, failure := range answer.Status.Failures {
		if !slices.Contains(u.status.Failures, failure) {
			u.progress.Notify("%s", ship.Printable(failure))
		}
	}
	u.status = *answer.Status

	if answer.Piece == nil {
		u.sent = pool.Piece{}
		u.expect(0)
	} else if file := u.files[answer.Piece.Hash]; file != nil {
		u.sendPiece(*answer.Piece, file.Packed(answer.Piece.Base))
	}
}

// sendPiece sends what the hub wants, unless that is under way: each beat is answered with the wish.
func (u *Uploader) sendPiece(wanted pool.Piece, packed []byte) {
	wanted.Total = len(packed)
	switch {
	case wanted.Offset < 0 || wanted.Offset >= len(packed):
		return
	case wanted != u.sent:
		u.patience = firstRetry
	case time.Now().Before(u.resendAt):
		return
	default:
		u.patience = min(2*u.patience, lastRetry)
	}

	u.expect(len(packed) - wanted.Offset)
	u.sent, u.resendAt = wanted, time.Now().Add(u.patience)
	u.send(pool.Request{Put: &wanted, Data: packed[wanted.Offset:min(wanted.Offset+pool.PieceSize, len(packed))]})
}

// expect tells the progress how many bytes are left.
func (u *Uploader) expect(unsent int) {
	if unsent > u.unsent {
		u.progress.Expect(unsent - u.unsent)
	} else if unsent < u.unsent {
		u.progress.Advance(u.unsent - unsent)
	}
	u.unsent = unsent
}

// reportWaiting prints how many workers have come, whenever that changes.
func (u *Uploader) reportWaiting(offer *pool.Offer, hasBegun bool) {
	s := &u.status
	if s.Come >= offer.Workers || s.Staffed && len(s.Failures) == 0 {
		return
	}

	line := fmt.Sprintf("waiting for workers that take %q: %d of %d have come", offer.Name, s.Come, offer.Workers)
	if hasBegun {
		line = fmt.Sprintf("the run has %d of %d workers, and takes the next that is free", s.Come, offer.Workers)
	}
	if s.Busy > 0 {
		line += fmt.Sprintf("; busy with other runs (%s): %d", ship.Printable(strings.Join(s.Others, ", ")), s.Busy)
	}
	if s.Foreign > 0 {
		line += fmt.Sprintf("; not %s like this machine: %d", platform, s.Foreign)
	}
	if line != u.said {
		u.said = line
		u.progress.Notify("%s", line)
	}
}

// describeUser returns user@host.
func describeUser() string {
	name := fmt.Sprint(os.Getuid())
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	host, _ := os.Hostname()
	name += "@" + host
	return ship.Printable(strings.ToValidUTF8(name[:min(len(name), pool.MaxName)], ""))
}
