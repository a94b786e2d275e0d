package broker

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// pipeSlots is how many appends a pipe may have in flight.
const pipeSlots = 64

// Pipe appends to a log with many appends in flight. All callbacks run on one goroutine, which
// belongs to the connection.
//
// The outcome of an append is unknown if it fails or if its callback never runs. The caller then
// closes the pipe, reads the log and opens a new pipe. Each pipe has its own reply subjects, so a
// late answer to the old pipe cannot be mistaken for an answer to the new one.
type Pipe struct {
	log    *Log
	prefix string // of the reply subjects, with the final dot; the slot number follows
	sub    *nats.Subscription

	mu     sync.Mutex
	done   [pipeSlots]func(seq uint64, err error) // the callbacks of appends in flight, by slot
	free   []int                                  // unused slots
	closed bool
}

// Pipe opens a pipe.
func (l *Log) Pipe() (*Pipe, error) {
	p := &Pipe{log: l, prefix: l.conn.nc.NewInbox() + "."}
	for i := range p.done {
		p.free = append(p.free, i)
	}

	var err error
	if p.sub, err = l.conn.nc.Subscribe(p.prefix+"*", p.handleAck); err != nil {
		return nil, l.wrapError(err)
	}
	if err := p.sub.SetPendingLimits(-1, -1); err != nil {
		return nil, l.wrapError(err)
	}
	return p, nil
}

// Append sends a record that must directly follow the record last, without waiting for the answer.
// The caller may reuse data when Append has returned. done is called at most once, with the
// record's number or an error; it must not block or call the pipe. If the connection is down, the
// pipe is closed or 64 appends are in flight, Append fails and done is not called.
func (p *Pipe) Append(last uint64, data []byte, done func(seq uint64, err error)) error {
	p.mu.Lock()
	if p.closed || len(p.free) == 0 {
		p.mu.Unlock()
		return fmt.Errorf("log %s: %w: the pipe is closed or full", p.log.cfg.Name, ErrUnavailable)
	}
	slot := p.free[len(p.free)-1]
	p.free = p.free[:len(p.free)-1]
	p.done[slot] = done
	p.mu.Unlock()

	err := p.log.conn.nc.PublishMsg(&nats.Msg{
		Subject: p.log.cfg.Subject,
		Reply:   p.prefix + strconv.Itoa(slot),
		Header:  nats.Header{"Nats-Expected-Last-Sequence": []string{strconv.FormatUint(last, 10)}},
		Data:    data,
	})
	if err != nil {
		p.releaseSlot(slot)
		return p.log.wrapError(err)
	}
	return nil
}

// releaseSlot frees a slot and returns its callback. It returns nil if the slot was free or the pipe
// is closed.
func (p *Pipe) releaseSlot(slot int) func(uint64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	done := p.done[slot]
	if done != nil {
		p.done[slot] = nil
		p.free = append(p.free, slot)
	}
	if p.closed {
		return nil
	}
	return done
}

// handleAck passes the server's answer to the callback of the append.
func (p *Pipe) handleAck(m *nats.Msg) {
	slot, err := strconv.Atoi(m.Subject[len(p.prefix):])
	if err != nil || slot < 0 || slot >= pipeSlots {
		return // not an answer to this pipe
	}
	if done := p.releaseSlot(slot); done != nil {
		done(p.log.parseAck(m))
	}
}

// storageCodes are the JetStream errors (see nats-server's errors.json) that last until space is
// freed or a limit is raised.
var storageCodes = []int{
	10002, // resource limits exceeded for account
	10023, // insufficient resources: of the server
	10028, // insufficient memory
	10047, // insufficient storage
	10053, // a limit of the stream
	10054, // message size exceeds maximum allowed
	10077, // storing failed: the disk is full, or the stream
	10120, // the account has no limit for streams of so many replicas
	10122, // a stream of the account may not have so many bytes
}

// isStorageError reports whether err has one of storageCodes.
func isStorageError(err error) bool {
	a, ok := errors.AsType[*jetstream.APIError](err)
	return ok && slices.Contains(storageCodes, int(a.ErrorCode))
}

// parseAck returns the record's number from the answer to an append, or one of the log's errors.
func (l *Log) parseAck(m *nats.Msg) (uint64, error) {
	if len(m.Data) == 0 {
		return 0, fmt.Errorf("log %s: %w: status %s", l.cfg.Name, ErrUnavailable, m.Header.Get("Status"))
	}
	if seq, ok := l.parsePlainAck(m.Data); ok {
		return seq, nil
	}

	var ack struct {
		Stream string `json:"stream"`
		Seq    uint64 `json:"seq"`
		Error  *struct {
			Code        int    `json:"code"`
			ErrCode     int    `json:"err_code"`
			Description string `json:"description"`
		} `json:"error"`
	}
	if err := json.Unmarshal(m.Data, &ack); err != nil {
		return 0, fmt.Errorf("log %s: acknowledgement: %w", l.cfg.Name, errors.Join(ErrUnavailable, err))
	}

	if ack.Error != nil {
		id := ErrUnavailable
		switch {
		case ack.Error.ErrCode == 10071 || ack.Error.ErrCode == 10164: // wrong last sequence
			id = ErrConflict
		case slices.Contains(storageCodes, ack.Error.ErrCode):
			id = ErrStorage
		}
		return 0, fmt.Errorf("log %s: %w: %s (%d)", l.cfg.Name, id, ack.Error.Description, ack.Error.ErrCode)
	}
	if ack.Stream != l.cfg.Name || ack.Seq == 0 {
		return 0, fmt.Errorf("log %s: %w: acknowledged by stream %q", l.cfg.Name, ErrUnavailable, ack.Stream)
	}
	return ack.Seq, nil
}

// parsePlainAck is the fast path of parseAck for the usual form of a success:
// {"stream":NAME,"seq":NUMBER}, possibly with more fields behind a comma.
func (l *Log) parsePlainAck(data []byte) (seq uint64, ok bool) {
	rest, ok := bytes.CutPrefix(data, l.ackPrefix)
	if !ok {
		return 0, false
	}

	i := 0
	for ; i < len(rest) && i < 19 && '0' <= rest[i] && rest[i] <= '9'; i++ {
		seq = seq*10 + uint64(rest[i]-'0')
	}
	if i == 0 || i == len(rest) || rest[i] != '}' && rest[i] != ',' {
		return 0, false
	}
	return seq, seq != 0 && !bytes.Contains(rest, []byte(`"error"`))
}

// Close ends the pipe: no callback begins after it has returned.
func (p *Pipe) Close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	_ = p.sub.Unsubscribe() // fails only when the connection is closed
}
