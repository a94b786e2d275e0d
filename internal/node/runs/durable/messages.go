package durable

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"

	"github.com/distgear/distgear/audit"
	"github.com/distgear/distgear/internal/ledger"
	"github.com/distgear/distgear/internal/ledger/proto"
	"github.com/distgear/distgear/internal/machine/runlog"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/seal"
	"github.com/distgear/distgear/internal/net/transport/wire"
	"github.com/distgear/distgear/internal/node/runs/journal"
)

// ErrNoReply means that a run has had a signal, and will not reply to it.
var ErrNoReply = errors.New("distgear: the run has not replied")

// NewSignalID returns an ID for a signal that has none, so that it can be sent again after a lost session. No
// ID of a user has a space.
func NewSignalID() string { return " " + rand.Text() }

// Tell sends a signal with an ID to a run.
func (c *Client) Tell(ctx context.Context, id string, m *runlog.Message) error {
	_, err := c.sendMessage(ctx, id, m)
	return err
}

// TellOrSignal is Tell, but leaves out the ID if the hub has no space for it: the signal may let a run end.
func (c *Client) TellOrSignal(ctx context.Context, id string, m *runlog.Message) error {
	err := c.Tell(ctx, id, m)
	if _, full := errors.AsType[*fullHubError](err); full {
		return c.Signal(ctx, id, journal.Signal{Name: m.Name, Value: m.Value})
	}
	return err
}

// sendMessage sends a message, again if the session is lost, and returns the ledger's answer. m.Sums are plain.
func (c *Client) sendMessage(ctx context.Context, id string, m *runlog.Message) (answer ledger.Answer, err error) {
	who := audit.Who(ctx)
	err = c.sendSignalValue(ctx, id, m.Name, m.Value, func(value []byte) (err error) {
		sent := *m
		sent.Value, sent.Sums = value, ""
		if c.node.HasLevel(proto.LevelStrict) {
			sent.Sums = c.hideSums(id, m, m.Sums)
		}
		op := proto.Op{Verb: proto.VerbRunSignal, A: proto.SignalMessage, B: uint64(len(who)), Key: []byte(id), Val: runlog.AppendMessage([]byte(who), &sent)}
		answer, err = c.do(ctx, id, op, true)
		return err
	})
	c.noteOperated()

	if errors.Is(err, fault.ErrConflict) {
		err = fault.Taken(fmt.Sprintf("run %s has had a signal with the ID %q and another name or value: send it with another ID, or as it was sent", id, m.ID))
	}
	if full, ok := errors.AsType[*fullHubError](err); ok {
		full.text = fmt.Sprintf("distgear: the signal to run %s was not stored: the hub has no space to keep its ID", id)
	}
	return answer, err
}

// Ask sends a signal with an ID to a run, and returns the reply and the node that made it.
func (c *Client) Ask(ctx context.Context, id string, m runlog.Message) (node string, reply wire.Report, err error) {
	a := c.askers.add()
	defer c.askers.remove(a)

	name := m.Name
	m.Ticket = a.ticket
	for {
		answer, err := c.sendMessage(ctx, id, &m)
		if err != nil && ctx.Err() != nil {
			c.stopAsking(id, a)
		}
		if err != nil && m.Signal != 0 { // it must not read as if the signal had not been sent
			err = fmt.Errorf("%w: run %s has the signal %s, and its reply cannot be retrieved: %w", fault.ErrUnknown, id, name, err)
		}
		if err != nil {
			return "", reply, err
		}

		// From now on the numbers name the signal: its ID may be forgotten before the reply comes.
		m = runlog.Message{Ticket: a.ticket, Run: answer.Aux, Signal: answer.Num}
		select {
		case b := <-a.reply:
			node, reply, ok := parseReply(b)
			if !ok {
				return "", reply, fmt.Errorf("%w: run %s has ended or continued without a reply to the signal %s", ErrNoReply, id, name)
			}
			if reply, err = c.node.Keys.OpenReport(reply, seal.Reply(id)); err != nil {
				err = fmt.Errorf("run %s has replied to %s, but the reply cannot be retrieved: %w", id, name, err)
			}
			return node, reply, err
		case <-a.sessionLost:
		case <-ctx.Done():
			c.stopAsking(id, a)
			return "", reply, fmt.Errorf("%w: run %s has the signal %s, and has not replied yet: %w", fault.ErrUnknown, id, name, context.Cause(ctx))
		case <-c.exec.Context().Done():
			return "", reply, fmt.Errorf("%w: stopped waiting for the reply of run %s: %w", fault.ErrUnknown, id, fault.ErrLeft)
		}
	}
}

// stopAsking lets the ledger forget a caller. If that fails, the ledger forgets it with the reply.
func (c *Client) stopAsking(id string, a *asker) {
	op := proto.Op{Verb: proto.VerbRunSignal, A: proto.SignalStopWaiting, Key: []byte(id), Val: runlog.AppendMessage(nil, &runlog.Message{Ticket: a.ticket})}
	_, _ = c.exec.Object().Start(0, nil, op)
}

// asker is a call of Ask. Each channel holds one element, so that the ledger's client never blocks.
type asker struct {
	ticket      uint64
	reply       chan []byte
	sessionLost chan struct{}
}

// askerTable holds the calls of Ask. The zero value is empty. No other lock is taken while mu is held.
type askerTable struct {
	mu         sync.Mutex
	lastTicket uint64
	byTicket   map[uint64]*asker
}

func (t *askerTable) add() *asker {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byTicket == nil {
		t.byTicket = map[uint64]*asker{}
	}

	t.lastTicket++
	a := &asker{ticket: t.lastTicket, reply: make(chan []byte, 1), sessionLost: make(chan struct{}, 1)}
	t.byTicket[a.ticket] = a
	return a
}

func (t *askerTable) remove(a *asker) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byTicket, a.ticket)
}

// deliver passes a reply to the caller with a ticket, if that still waits.
func (t *askerTable) deliver(ticket uint64, reply []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if a := t.byTicket[ticket]; a != nil && len(a.reply) == 0 {
		a.reply <- append([]byte(nil), reply...)
	}
}

// notifyLost makes all callers ask again in the next session.
func (t *askerTable) notifyLost() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, a := range t.byTicket {
		if len(a.sessionLost) == 0 {
			a.sessionLost <- struct{}{}
		}
	}
}

// parseReply parses a reply as talkExtension has encoded it. ok is false if there is none.
func parseReply(b []byte) (node string, reply wire.Report, ok bool) {
	if len(b) == 0 {
		return "", reply, false
	}
	node, reply, ok = parseReport(b[1:])
	reply.Outcome = wire.Outcome(b[0])
	return node, reply, ok
}

// talkExtension returns the extension of an entry, or nil if it needs none.
func (r *ownedRun) talkExtension(e *journal.Entry) []byte {
	var x runlog.EntryTalk
	if t := e.Talk; t != nil {
		x.Status, x.StatusNumber, x.Received = t.Status, t.StatusNumber, t.Received
		x.Requests = t.Requests
		if t.StatusNumber != 0 {
			x.Status = r.key.Seal(t.Status, seal.Status(r.granted.ID))
		}
		for i := range t.Replies {
			reply := &t.Replies[i]
			sent := r.key.SealReport(reply.Report, seal.Reply(r.granted.ID))
			report := appendReport([]byte{byte(sent.Outcome)}, r.client.node.Name, &sent)
			x.Replies = append(x.Replies, runlog.Reply{Signal: reply.Signal, Report: report})
		}
	}
	if e.Release != nil && e.Release.Next != nil {
		x.Continues, x.NextInput, x.NextVersion = true, e.Release.Next.Input, uint64(e.Release.Next.Version)
	}
	return x.Extension()
}
