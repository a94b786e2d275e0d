package distgear

import (
	"context"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/runner"
	"github.com/distgear/distgear/internal/net/transport"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs"
)

// startCommand sends a command to a node, and has its report delivered to r. An error means that it
// was not sent. If no report arrives within lostAfter, r gets the outcome Unknown; zero means no
// limit. Commands to this node are never lost.
func (n *Node) startCommand(at membership.Place, c *wire.Command, lostAfter time.Duration, r transport.Receiver) (runs.SentCommand, error) {
	if at.Life == n.id {
		return n.startLocal(c, r, false), nil
	}

	ref, err := n.endpoint.Start(at.Life, c, lostAfter, r)
	if err != nil {
		return runs.SentCommand{}, at.Error(err)
	}
	return runs.SentCommand{Ref: ref}, nil
}

// startLocal is startCommand for this node. If the command is from running work, the node admits it
// for as long as Leave waits for such work.
func (n *Node) startLocal(c *wire.Command, r transport.Receiver, fromRunningWork bool) runs.SentCommand {
	l := &localCommand{Command: *c, node: n, receiver: r}
	l.Progress.Source = l

	// The command is counted before its sender can return, and before draining is read. So Leave
	// waits for every command that is admitted here.
	switch {
	case isBuiltin(c.Kind):
	case fromRunningWork && n.active.Hold():
		l.how = admitted
	default:
		n.active.Begin()
		if !n.draining.Load() {
			l.how = admitted
		}
	}

	n.pool.Go(l)
	return runs.SentCommand{Local: &l.Context}
}

// cancelCommand asks a command to stop. Its report is still delivered.
func (n *Node) cancelCommand(at membership.Place, sent runs.SentCommand) {
	if sent.Local != nil {
		sent.Local.Cancel(context.Canceled)
		return
	}
	n.endpoint.Cancel(at.Life, sent.Ref)
}

// roundTrip sends a command and waits until its report is in r or ctx ends. It releases s.
func (n *Node) roundTrip(ctx context.Context, at *membership.Place, s *sendBuffer, lostAfter time.Duration, r *wire.Report) error {
	if at.Life == n.id {
		return n.roundTripLocal(ctx, *at, s, r)
	}

	kind := s.cmd.Kind
	w, ref, err := n.endpoint.Ask(at.Life, &s.cmd, lostAfter)
	s.release()
	if err != nil {
		return at.Error(err)
	}

	if !n.endpoint.Await(ctx, at.Life, w, ref, r) {
		return stoppedWaitingError(ctx, kind, at.Node)
	}
	return nil
}

// roundTripLocal is roundTrip for a command to this node.
func (n *Node) roundTripLocal(ctx context.Context, at membership.Place, s *sendBuffer, r *wire.Report) error {
	kind := s.cmd.Kind
	w := transport.NewWaiter()
	sent := n.startLocal(&s.cmd, w, n.isRunningWork(ctx))
	s.release()

	if !w.Wait(ctx, r) {
		n.cancelCommand(at, sent)
		return stoppedWaitingError(ctx, kind, at.Node)
	}
	return nil
}

// request sends a command of a built-in kind and waits for its report.
func (n *Node) request(ctx context.Context, at membership.Place, kind string, in []byte, lostAfter time.Duration) (r wire.Report, err error) {
	s := getSendBuffer()
	s.cmd = wire.Command{Kind: kind, Input: in}
	err = n.roundTrip(ctx, &at, s, lostAfter, &r)
	return r, err
}

// localCommand is a command from this node to itself.
type localCommand struct {
	runner.Context
	wire.Command
	node     *Node
	receiver transport.Receiver
	how      serveFlags
}

// Run implements runner.Task.
func (l *localCommand) Run() {
	if isBuiltin(l.Kind) {
		l.receiver.Report(l.node.serveBuiltin(&l.Context, &l.Command, l.node.name))
		return
	}

	defer l.node.active.Done() // startLocal has counted the command

	// The hub's confirmation of a durable step may arrive long after another node has taken the run over.
	now := time.Now()
	if l.Owner.Epoch != 0 && l.node.mustRefuseForLapse(&l.Command, now) {
		l.receiver.Report(lapsedReport())
		return
	}

	returned := false
	defer func() {
		if !returned { // the handler ended this goroutine
			l.receiver.Report(unreturnedReport(&l.Context, recover()))
		}
	}()

	rep, _ := l.node.serve(&l.Context, &l.Command, l.node.name, now, l.how)
	returned = true
	l.receiver.Report(rep)
}

// sendBuffer is pooled memory for an outgoing command and its input, or for a result.
type sendBuffer struct {
	cmd wire.Command
	buf []byte
}

var sendBufferPool = sync.Pool{New: func() any { return new(sendBuffer) }}

func getSendBuffer() *sendBuffer { return sendBufferPool.Get().(*sendBuffer) }

// release returns s to the pool.
func (s *sendBuffer) release() {
	s.cmd = wire.Command{}
	if cap(s.buf) <= 64<<10 { // rare large buffers are left to the garbage collector
		sendBufferPool.Put(s)
	}
}
