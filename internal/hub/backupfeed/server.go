package backupfeed

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/base/binenc"
	"github.com/distgear/distgear/internal/ledger/replica"
	"github.com/distgear/distgear/internal/net/broker"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

const (
	maxClients      = 8  // at once; each may hold an answer as large as a value
	maxDestinations = 16 // that a hub remembers
	maxNameBytes    = 256

	// Lease is how long a destination stays with a client that is silent.
	Lease = 3 * time.Second

	// NATS never answers what it is asked during an election. So the first attempt at a request is short, and only
	// further ones have time for much work.
	firstAttempt = time.Second
	lastAttempt  = time.Minute

	// A page of values ends at any of these bounds, so that copying it takes far less time than the hub keeps a value,
	// and listing it again is cheap.
	pageNames      = 256
	pageNameBytes  = 256 << 10
	pageValueBytes = 256 << 20
)

// A Server answers backups while its hub is the writer, and tracks their progress in any role. The zero value knows no
// backup. It is safe for concurrent use.
type Server struct {
	clock clockWatch

	mu      sync.Mutex // a leaf lock
	clients map[uint64]*exchange
	backups map[string]*Backup // by Progress.Destination
}

// A Backup is a continuous backup, as a hub has last heard of it.
type Backup struct {
	Progress

	First, Heard time.Time
	client       uint64
}

// exchange is the latest request of a client. Its goroutine owns answer and sent while busy is set.
type exchange struct {
	number uint64
	heard  time.Time
	busy   bool
	answer []byte // nil once all of it was sent
	sent   int
}

// Serve serves the backups of the cluster with a prefix, until ctx ends.
func (s *Server) Serve(ctx context.Context, conn *broker.Conn, prefix string, ledger *replica.Ledger, log broker.LogConfig) error {
	w := &writer{id: rand.Uint64() | 1, conn: conn, prefix: prefix, ledger: ledger, source: conn.Source(log), clock: &s.clock}
	requests := make(chan request, 8*maxClients) // more are dropped, and repeated
	unsubscribe, err := conn.Subscribe(Subject(prefix), func(data []byte) {
		if q, ok := parseRequest(data); ok {
			select {
			case requests <- q:
			default:
			}
		}
	})
	if err != nil {
		return err
	}
	defer unsubscribe()

	var answering sync.WaitGroup
	defer answering.Wait()
	tick := time.NewTicker(patience)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			s.forgetSilentClients()
		case q := <-requests:
			isHolder := s.recordProgress(&q)
			if q.Op == opReport || !ledger.Writer() {
				continue
			}

			x, isBusy := s.beginExchange(&q)
			if x != nil {
				answering.Go(func() { s.respond(ctx, w, &q, x, isHolder) })
			} else if isBusy {
				w.send(&q, &part{})
			}
		}
	}
}

func (s *Server) forgetSilentClients() {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.clients, func(_ uint64, x *exchange) bool { return !x.busy && time.Since(x.heard) > patience })
}

// recordProgress records what a request reports. It returns false if another client has the destination.
func (s *Server) recordProgress(q *request) (isHolder bool) {
	p := q.Progress
	if p.Destination == "" || len(p.Destination) > maxNameBytes {
		return true
	}
	p.Name = strings.ToValidUTF8(p.Name[:min(len(p.Name), maxNameBytes)], "")

	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.backups[p.Destination]
	switch {
	case b == nil:
		b = s.addBackup(p.Destination)
	case b.client == q.From:
	case q.Op == opReport, !b.Stopped && time.Since(b.Heard) < Lease:
		return false
	}

	// A client whose store fails only reports. That renews no lease, so a client with a working store can take over.
	if q.Op != opReport {
		b.Heard = time.Now()
	}

	// A client that has just started has not read its store yet. Until it has, what its predecessor reported holds.
	p.Through, p.Needs = cmp.Or(p.Through, b.Through), cmp.Or(p.Needs, b.Needs)
	b.Progress, b.client = p, q.From
	return true
}

// addBackup is called with mu held.
func (s *Server) addBackup(destination string) *Backup {
	if s.backups == nil {
		s.backups = map[string]*Backup{}
	}
	if len(s.backups) == maxDestinations {
		oldest := slices.MinFunc(slices.Collect(maps.Values(s.backups)), func(a, b *Backup) int { return a.Heard.Compare(b.Heard) })
		delete(s.backups, oldest.Destination)
	}

	s.backups[destination] = &Backup{First: time.Now(), Heard: time.Now()}
	return s.backups[destination]
}

// Backups returns the continuous backups, sorted by name. Of several with one name it returns the latest.
func (s *Server) Backups() (all []Backup) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.backups {
		all = append(all, *b)
	}

	slices.SortFunc(all, func(a, b Backup) int { return cmp.Or(cmp.Compare(a.Name, b.Name), b.Heard.Compare(a.Heard)) })
	return slices.CompactFunc(all, func(a, b Backup) bool { return a.Name == b.Name })
}

// Needs implements replica.Config.BackupNeeds.
func (s *Server) Needs() (first uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.backups {
		if b.Needs != 0 && time.Since(b.Heard) < replica.MaxPurgeDelay && (first == 0 || b.Needs < first) {
			first = b.Needs
		}
	}
	return first
}

// beginExchange returns the exchange of a request that is to be answered now, or nil. isBusy says that the client
// should keep waiting.
func (s *Server) beginExchange(q *request) (x *exchange, isBusy bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.clients == nil {
		s.clients = map[uint64]*exchange{}
	}

	if x = s.clients[q.From]; x == nil {
		if q.Op == opMore { // another hub has the answer
			return nil, false
		}
		if len(s.clients) == maxClients {
			return nil, true
		}
		x = &exchange{}
		s.clients[q.From] = x
	}

	if x.heard = time.Now(); x.busy || q.Number <= x.number {
		return nil, x.busy
	}
	x.number, x.busy = q.Number, true
	return x, false
}

// respond sends the next window of the answer to a request.
func (s *Server) respond(ctx context.Context, w *writer, q *request, x *exchange, isHolder bool) {
	if q.Op != opMore {
		x.answer, x.sent = w.answer(ctx, q, isHolder), 0
	}
	answer, offset := x.answer, x.sent
	window := answer[offset:min(offset+windowBytes, len(answer))]

	// The exchange ends first, because the client's next request may follow the last part immediately.
	s.mu.Lock()
	if x.busy, x.sent = false, offset+len(window); x.sent == len(answer) {
		x.answer, x.sent = nil, 0
	}
	s.mu.Unlock()

	for data := range slices.Chunk(window, partBytes) {
		w.send(q, &part{offset: uint64(offset), total: uint64(len(answer)), data: data})
		offset += len(data)
	}
}

// writer is what a Server reads from, and answers with.
type writer struct {
	id     uint64
	conn   *broker.Conn
	prefix string
	ledger *replica.Ledger
	source broker.Source
	clock  *clockWatch
}

func (w *writer) send(q *request, p *part) {
	p.server, p.number = w.id, q.Number
	_ = w.conn.Publish(AnswerSubject(w.prefix, q.From), p.encode()) // the client asks again
}

// answer returns the encoded answer to a request.
func (w *writer) answer(ctx context.Context, q *request, isHolder bool) []byte {
	var a answer
	a.Time, a.Clock = w.clock.read()
	stats := w.ledger.Stats()
	a.Began, a.Last = stats.Began, stats.Last

	err := ErrTaken
	if isHolder {
		err = w.fillPatiently(ctx, q, &a)
	}
	if err != nil {
		a.Error, a.body, a.records = err.Error(), nil, nil
		a.Kind = max(0, slices.IndexFunc(knownErrors(), func(kind error) bool { return errors.Is(err, kind) }))
	}

	head, _ := json.Marshal(a) // strings and numbers cannot fail
	return AppendRecords(append(binenc.AppendBytes(nil, head), a.body...), a.records)
}

func (w *writer) fillPatiently(ctx context.Context, q *request, a *answer) error {
	for timeout := firstAttempt; ; timeout *= 4 {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		err := w.fill(attempt, q, a)
		isLate := attempt.Err() != nil && ctx.Err() == nil
		cancel()
		if err == nil || !isLate || timeout >= lastAttempt {
			return err
		}
	}
}

func (w *writer) fill(ctx context.Context, q *request, a *answer) (err error) {
	if a.Began == 0 {
		return errors.New("the hub is starting")
	}

	switch q.Op {
	case opBounds:
		var bounds broker.Bounds
		bounds, err = w.source.Bounds(ctx)
		a.First, a.Last = bounds.First, max(a.Last, bounds.Last)
	case opRecords:
		a.records, err = w.readRecords(ctx, q)
	case opValues:
		a.Values, err = w.listValues(ctx, q.After)
	case opValue:
		a.body, err = w.source.Get(ctx, q.Name)
	case opSnapshot:
		w.ledger.RequestSnapshot(q.Seq)
	default:
		err = fmt.Errorf("the hub does not know the request %.40q: upgrade it", q.Op)
	}
	return err
}

var errEnough = errors.New("enough")

func (w *writer) readRecords(ctx context.Context, q *request) (records []Record, err error) {
	size := 0
	_, err = w.source.ReadTimed(ctx, q.Seq, func(seq uint64, stored time.Time, data []byte) error {
		if q.OnlyMark && seq == q.Seq {
			data = replica.Mark(data)
		}
		records = append(records, Record{seq, stored.UnixNano(), data})
		if size += 3*binary.MaxVarintLen64 + len(data); size >= windowBytes-partBytes {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return records, err
}

func (w *writer) listValues(ctx context.Context, after broker.ObjectCursor) (v Values, err error) {
	var nameBytes, valueBytes uint64
	v.Next, v.Done, err = w.source.PutAfter(ctx, after, func(o broker.ObjectInfo) bool {
		// Such a value is on its way between two nodes, and the ledger never refers to it.
		if executor, _, _ := wire.ParseTaskObject(o.Name); !strings.HasPrefix(executor, "fast:") {
			v.Names = append(v.Names, o.Name)
			nameBytes, valueBytes = nameBytes+uint64(len(o.Name)), valueBytes+o.Size
		}
		return len(v.Names) < pageNames && nameBytes < pageNameBytes && valueBytes < pageValueBytes
	})
	return v, err
}
